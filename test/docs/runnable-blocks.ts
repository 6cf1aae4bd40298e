/**
 * Finds the examples in README.md and docs/ that tests run to keep them correct. The opening line
 * of a fenced block selects how it runs:
 *
 *   ```bash run       in an empty directory, with `cronosdb` on the PATH
 *   ```ts run         type-checked, then run in an empty directory; `cronosdb` can be imported
 *   ```bash server    like bash run, with a server on an empty database; localhost:9000, :8080,
 *                     :5484, :27017 and -p 5484 are replaced with its ports
 *   ```bash secured   like bash server, with CRONOS_REQUIREPASS=change-me
 *   ```ts server      like ts run, with a server
 *   ```ts secured     like ts server, with CRONOS_REQUIREPASS=change-me
 *   ```python server  with a Python that has redis-py and clients/python, and a server
 *
 * If a ```text output block follows, the example must print its lines in that order. `…` in a line
 * matches any text.
 */

export type BlockKind =
  | "bash run"
  | "ts run"
  | "bash server"
  | "bash secured"
  | "ts server"
  | "ts secured"
  | "python server";

export interface RunnableBlock {
  readonly kind: BlockKind;
  /** The line number of the opening fence, counting from 1. */
  readonly line: number;
  readonly code: string;
  /** The expected lines of output, or an empty array if the docs show none. */
  readonly output: readonly string[];
}

interface Fence {
  readonly info: string;
  readonly line: number;
  readonly body: readonly string[];
}

const kinds: readonly BlockKind[] = [
  "bash run",
  "ts run",
  "bash server",
  "bash secured",
  "ts server",
  "ts secured",
  "python server",
];

/** Returns the blocks of a Markdown text that are marked to be run. */
export function runnableBlocks(markdown: string): RunnableBlock[] {
  const fences = fencesOf(markdown);
  return fences.flatMap((fence, at) => {
    const kind = kinds.find((each) => each === fence.info);
    if (kind === undefined) return [];
    const next = fences[at + 1];
    const output = next?.info === "text output" ? next.body : [];
    return [{ kind, line: fence.line, code: `${fence.body.join("\n")}\n`, output }];
  });
}

/** Returns the first expected line that does not appear, in order, in `printed`. */
export function missingLine(expected: readonly string[], printed: string): string | undefined {
  const lines = printed.split("\n").map((line) => line.trimEnd());
  let from = 0;
  for (const line of expected) {
    const pattern = linePattern(line.trimEnd());
    const found = lines.findIndex((each, at) => at >= from && pattern.test(each));
    if (found < 0) return line;
    from = found + 1;
  }
  return undefined;
}

function linePattern(line: string): RegExp {
  const parts = line.split("…").map((part) => part.replaceAll(/[.*+?^${}()|[\]\\]/g, "\\$&"));
  return new RegExp(`^${parts.join(".*")}$`);
}

function fencesOf(markdown: string): Fence[] {
  const fences: Fence[] = [];
  let open: { info: string; line: number; body: string[] } | undefined;
  for (const [at, line] of markdown.split("\n").entries()) {
    const fence = /^```(.*)$/.exec(line);
    if (fence === null) {
      open?.body.push(line);
    } else if (open === undefined) {
      open = { info: (fence[1] ?? "").trim(), line: at + 1, body: [] };
    } else {
      fences.push(open);
      open = undefined;
    }
  }
  return fences;
}
