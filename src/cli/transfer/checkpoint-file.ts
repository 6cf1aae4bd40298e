/**
 * The checkpoint of an import in a file of the user's state directory. Its name is a digest of all
 * that makes the import this one: source, server and flags. So marks are never used for a file that
 * was changed, or for another server. The file is removed when the import has ended.
 */
import { createHash } from "node:crypto";
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { homedir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { shownTarget } from "../http-target.ts";
import type { Checkpoint } from "./checkpoint.ts";
import { serverUrl } from "./server-link.ts";
import type { ServerPlace } from "./server-link.ts";

/** So much work is lost when the process is killed. */
const SAVE_MS = 1_000;
/** The part that is present once something was refused. */
const REFUSED_PART = "has refusals";

/** Flags that may differ in a run that resumes. */
const otherFlags: ReadonlySet<string> = new Set([
  "server",
  "user",
  "password",
  "defaultPassword",
  "resume",
]);

export interface ImportRun {
  readonly format: string;
  /** A file, a folder or a URL. */
  readonly source: string;
  /** All flags. */
  readonly given: ServerPlace & { readonly resume?: boolean };
}

export interface CheckpointParts {
  readonly directory: string;
  readonly now: () => number;
}

export class CheckpointFile implements Checkpoint {
  /** Whether an interrupted run has left marks. */
  readonly wasFound: boolean;
  /** Asked before each save: a resumed run must not report success for what was left out. */
  hasRefused: () => boolean = () => false;
  readonly #path: string;
  readonly #now: () => number;
  readonly #before: ReadonlyMap<string, string>;
  readonly #marks: Map<string, string>;
  #savedAt: number;

  /** Without `--resume`, marks that are found are not used. */
  constructor(run: ImportRun, { directory, now }: CheckpointParts) {
    this.#path = join(directory, `${digestOf(run)}.json`);
    this.#now = now;
    this.#savedAt = now();
    const found = readMarks(this.#path);
    this.wasFound = found.size > 0;
    this.#before = run.given.resume === true ? found : new Map();
    this.#marks = new Map(this.#before);
  }

  /** Whether the run that is resumed has refused something. */
  get hadRefusals(): boolean {
    return this.#before.has(REFUSED_PART);
  }

  markOf(part: string): string | undefined {
    return this.#before.get(part);
  }

  reach(part: string, mark: string): void {
    this.#marks.set(part, mark);
    if (this.#now() - this.#savedAt >= SAVE_MS) this.save();
  }

  /** Whether another run could go on from here. An import also works without a place for it. */
  save(): boolean {
    this.#savedAt = this.#now();
    if (this.#marks.size === 0) return false;
    if (this.hasRefused()) this.#marks.set(REFUSED_PART, "true");
    try {
      mkdirSync(dirname(this.#path), { recursive: true, mode: 0o700 });
      writeFileSync(`${this.#path}.part`, JSON.stringify([...this.#marks]), { mode: 0o600 });
      renameSync(`${this.#path}.part`, this.#path);
      return true;
    } catch {
      return false;
    }
  }

  remove(): void {
    try {
      rmSync(this.#path);
    } catch {
      // It was never written, or could not be.
    }
  }
}

export function checkpointDirectory(): string {
  const state = process.env["XDG_STATE_HOME"] || join(homedir(), ".local", "state");
  return join(state, "cronosdb", "imports");
}

/** Empty without a file, and for one that a loss of power has torn. */
function readMarks(path: string): ReadonlyMap<string, string> {
  try {
    return new Map(JSON.parse(readFileSync(path, "utf8")) as [string, string][]);
  } catch {
    return new Map();
  }
}

function digestOf({ format, source, given }: ImportRun): string {
  const flags = Object.entries(given).filter(([name]) => !otherFlags.has(name));
  const from = source.includes("://") ? shownTarget(source) : statesOf(resolve(source));
  const all = [format, from, shownTarget(serverUrl(given)), flags.sort()];
  return createHash("sha256").update(JSON.stringify(all)).digest("hex").slice(0, 32);
}

/** Name, size and time of a file, or of those in a folder and its folders, as a dump has them. */
function statesOf(path: string, depth = 2): readonly unknown[] {
  try {
    const found = statSync(path);
    if (!found.isDirectory() || depth === 0) return [path, found.size, found.mtimeMs];
    return readdirSync(path)
      .sort()
      .map((name) => statesOf(join(path, name), depth - 1));
  } catch {
    // The import tells what is wrong with it.
    return [path];
  }
}
