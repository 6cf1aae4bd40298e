/**
 * Runs the compiled tests with Node's test runner: unit tests (beside their sources) first, then
 * what crosses layers, the tools and the small runs of the benchmarks.
 *
 *   run-tests [--unit | --fuzz | --torture] [filter ...] [--node-option ...]
 *
 * A filter is a part of a path: `npm test -- log events` runs the files whose path has "log" or
 * "events" in it. --unit leaves out the randomised tests (*.fuzz.test.ts), which --fuzz runs alone.
 * --torture runs the randomised tests at length (see test/support/torture.ts).
 * Options such as --test-name-pattern=... go to Node as they are.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { filesUnder, isProgram, projectRoot } from "./source-tree.ts";
import { runsOf, tortureRun, writeProcesses } from "./test-runs.ts";

/** A process that takes longer hangs. Torture has no such limit: its length is what is wanted. */
const processTimeoutMs = 600_000;

export type TestSet = "all" | "unit" | "fuzz" | "torture";

const sets = ["unit", "fuzz", "torture"] as const;

/** Chooses and orders the files to run out of all compiled test files. */
export function selectTests(
  files: readonly string[],
  set: TestSet,
  filters: readonly string[],
): string[] {
  const folders = {
    all: ["dist/src/", "dist/console/", "dist/test/", "dist/tools/", "dist/bench/"],
    unit: ["dist/src/"],
    fuzz: ["dist/src/", "dist/test/"],
    torture: ["dist/test/crash/", "dist/test/simulation/", "dist/test/torture/"],
  }[set];
  return folders
    .flatMap((folder) => files.filter((file) => file.startsWith(folder)))
    .filter((file) => set === "all" || set === "torture" || isFuzz(file) === (set === "fuzz"))
    .filter((file) => filters.length === 0 || filters.some((filter) => file.includes(filter)));
}

function isFuzz(file: string): boolean {
  return file.endsWith(".fuzz.test.js");
}

/** The arguments of `node` for a run. */
export function nodeArguments(set: TestSet, concurrency: number): string[] {
  const limits = set === "torture" ? [] : [`--test-timeout=${processTimeoutMs}`];
  return [
    "--enable-source-maps",
    "--test",
    "--test-reporter=spec",
    `--test-concurrency=${concurrency}`,
    ...limits,
  ];
}

/** `npm test` tries the same cases each time; --fuzz and --torture look for new ones. */
export function propertySeed(set: TestSet, env: NodeJS.ProcessEnv): number | undefined {
  const named = env["TORTURE_SEED"];
  if (named !== undefined) return Number(named);
  return set === "fuzz" || set === "torture" ? undefined : 1;
}

function main(args: readonly string[]): number {
  const set = sets.find((each) => args.includes(`--${each}`)) ?? "all";
  const filters = args.filter((argument) => !argument.startsWith("--"));
  const options = args.filter((argument) => /^--(?!(?:unit|fuzz|torture)$)/.test(argument));
  const files = selectTests(filesUnder("dist", ".test.js"), set, filters);
  if (files.length === 0) {
    process.stderr.write(`No test file matches ${JSON.stringify(filters)}\n`);
    return 1;
  }
  // No test leaves the machine, and each of their many processes would read these certificates.
  const env = {
    ...process.env,
    NODE_EXTRA_CA_CERTS: undefined,
    ...(set === "torture" ? { TORTURE: "1" } : {}),
  };
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-tests-"));
  // All of them run, so that one look at the output is enough.
  const statuses = (set === "torture" ? [tortureRun(files)] : runsOf(files)).map((run) => {
    const programs = writeProcesses(run.processes, folder, propertySeed(set, process.env));
    const nodeArgs = [...nodeArguments(set, run.concurrency), ...options, ...programs];
    const how = { cwd: projectRoot, stdio: "inherit", env } as const;
    return spawnSync(process.execPath, nodeArgs, how).status;
  });
  rmSync(folder, { recursive: true });
  return statuses.every((status) => status === 0) ? 0 : 1;
}

if (isProgram(import.meta.filename)) process.exitCode = main(process.argv.slice(2));
