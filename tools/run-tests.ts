/**
 * Runs the compiled tests with node:test.
 *
 *   run-tests [--SUITE ...] [FILTER ...] [--changed] [--verbose] [--node=PATH] [--test-…]
 *
 *   --quick, --integration, --long   a tier (testing/tiers.ts); the default is --quick
 *   --e2e       the end-to-end tests of the quick tier
 *   --unit      the quick tests beside their sources, without the randomised ones
 *   --fuzz      the randomised tests (*.fuzz.test.ts), with a new seed
 *   --torture   crashes and simulations at length, with a new seed
 *   FILTER      a part of a path: `npm test -- log events` runs those files of all tiers
 *   --changed   only the long tests of changed folders, and a share of the others
 *   --verbose   prints every test, and what the tests print
 *   --node      runs the tests on another Node
 *
 * Options such as --test-name-pattern=… are passed to Node.
 */
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { isMainModule, projectRoot } from "./source-tree.ts";
import { findChanges, headCommit } from "./testing/git-history.ts";
import { selectLongTests } from "./testing/long-selection.ts";
import { groupFiles, selectFiles, suites, testFiles } from "./testing/plan.ts";
import type { Suite } from "./testing/plan.ts";
import { runProcess } from "./testing/run-process.ts";
import type { ProcessOptions, ProcessResult } from "./testing/run-process.ts";
import { chooseSeed } from "./testing/seed.ts";
import { SharedBrokers } from "./testing/shared-brokers.ts";
import { failuresOf, progressText, summaryText } from "./testing/summary.ts";

/** A file that takes longer hangs. Torture tests are long on purpose, and have no limit. */
const FILE_MS_MAX = 600_000;
/** Each process holds several hundred megabytes, and some start a dozen servers. */
const PROCESSES_MAX = 8;

/**
 * Test processes are short, and keep all cores busy. Collecting garbage less often and on one
 * thread, and optimising only very hot functions, saves a quarter of their processor time.
 */
const heapOptions = [
  "--min-semi-space-size=32",
  "--max-semi-space-size=32",
  "--single-threaded-gc",
];
const node20Options = ["--initial-old-space-size=512", "--interrupt-budget=600000"];

export interface Request {
  readonly suites: readonly Suite[];
  readonly filters: readonly string[];
  readonly isChangedOnly: boolean;
  readonly isVerbose: boolean;
  readonly node: string | undefined;
  readonly nodeOptions: readonly string[];
}

export function parseArguments(args: readonly string[]): Request {
  const known = new RegExp(`^--(?:(?:${suites.join("|")}|changed|verbose)$|node=.|test-)`);
  const unknown = args.find((argument) => argument.startsWith("-") && !known.test(argument));
  if (unknown !== undefined) {
    const expected = [...suites, "changed", "verbose", "node=PATH"].map((name) => `--${name}`);
    throw new Error(`Unknown option ${unknown}: expected one of ${expected.join(", ")}`);
  }
  return {
    suites: suites.filter((suite) => args.includes(`--${suite}`)),
    filters: args.filter((argument) => !argument.startsWith("-")),
    isChangedOnly: args.includes("--changed"),
    isVerbose: args.includes("--verbose"),
    node: args.find((argument) => argument.startsWith("--node="))?.slice("--node=".length),
    nodeOptions: args.filter((argument) => argument.startsWith("--test-")),
  };
}

/** Resolves with whether all tests passed. */
async function runSuite(files: readonly string[], suite: Suite | undefined, run: Run) {
  const isTorture = suite === "torture";
  const isSearch = isTorture || suite === "fuzz";
  const seed = chooseSeed({ environment: process.env, isSearch, commit: headCommit });
  const options = suite === undefined ? [] : [`--${suite}`];
  if (run.node !== undefined) options.push(`--node=${run.node}`);
  const replay = (...words: readonly string[]): string => {
    const all = [...options, ...words];
    return `TEST_SEED=${seed} npm test${all.length === 0 ? "" : ` -- ${all.join(" ")}`}`;
  };
  print(`${files.length} test files with seed ${seed}. Replay: ${replay(...run.filters)}\n`);
  const startMs = performance.now();
  const isNode20 = run.node === undefined && process.versions.node.startsWith("20.");
  const waiting = isTorture ? files.map((file) => [file]) : groupFiles(files);
  const processOptions: ProcessOptions = {
    environment: {
      ...run.environment,
      TEST_SEED: String(seed),
      TEST_SUITE: suite ?? (run.filters.length === 0 ? "quick" : undefined),
      ...(isTorture && { TORTURE: "1" }),
    },
    node: run.node,
    nodeOptions: [...heapOptions, ...(isNode20 ? node20Options : []), ...run.nodeOptions],
    fileMsMax: isTorture ? undefined : FILE_MS_MAX,
    signal: run.signal,
  };
  const results: ProcessResult[] = [];
  const brokers = new SharedBrokers(waiting, processOptions.environment);
  await Promise.all(
    Array.from({ length: concurrencyOf(suite) }, async () => {
      for (let group = waiting.shift(); group && !run.signal.aborted; group = waiting.shift()) {
        const result = await brokers.during(group, (environment) => {
          return runProcess(group, { ...processOptions, environment });
        });
        results.push(result);
        if (!run.signal.aborted) print(progressText(result, run.isVerbose));
      }
    }),
  ).finally(() => brokers.stop());
  if (run.signal.aborted) return false;
  print(summaryText(results, { wallMs: performance.now() - startMs, replay }));
  return failuresOf(results).length === 0;
}

function concurrencyOf(suite: Suite | undefined): number {
  if (suite === "torture") return 1;
  // Tests of real servers wait for a third of their time. Many long tests start whole clusters,
  // which need that time to renew their leases.
  const extra = suite === "integration" ? 1 : 0;
  return Math.min(availableParallelism() + extra, PROCESSES_MAX);
}

interface Run extends Request {
  readonly environment: NodeJS.ProcessEnv;
  readonly signal: AbortSignal;
}

async function runRequest(run: Run): Promise<boolean> {
  const chosen = (run.suites.length === 0 ? [undefined] : run.suites)
    .map((suite) => ({ suite, files: filesOf(suite, run) }))
    .filter(({ files }) => files.length > 0);
  if (chosen.length === 0 && run.filters.length > 0) {
    throw new Error(`No test file matches ${JSON.stringify(run.filters)}`);
  }
  let hasPassed = true;
  // A failed suite does not stop the others, so that one run reports every failure.
  for (const { suite, files } of chosen) {
    if (!run.signal.aborted && !(await runSuite(files, suite, run))) hasPassed = false;
  }
  return hasPassed;
}

function filesOf(suite: Suite | undefined, { filters, isChangedOnly }: Run): readonly string[] {
  const all = selectFiles(testFiles(), { suite, filters });
  if (!isChangedOnly) return all;
  const seed = chooseSeed({ environment: process.env, isSearch: false, commit: headCommit });
  const { files, deferred } = selectLongTests(all, findChanges(process.env["TEST_BASE"]), seed);
  if (deferred.length > 0) {
    print(`Not run, although their folders changed within a day:\n  ${deferred.join("\n  ")}\n`);
    print("Set TEST_BASE to the last tested commit to run the tests of all changes since then.\n");
  }
  return files;
}

function print(text: string): void {
  process.stdout.write(text);
}

async function main(args: readonly string[]): Promise<number> {
  const interrupted = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) {
    process.on(signal, () => interrupted.abort());
  }
  // What a killed test leaves behind is removed with it.
  const folder = mkdtempSync(join(tmpdir(), "cronos-"));
  // Some tests run programs as another user.
  chmodSync(folder, 0o711);
  const environment = {
    ...process.env,
    // What install-current has put there comes first.
    PATH: [join(projectRoot, ".tmp/current/bin"), process.env["PATH"]].join(delimiter),
    TMPDIR: folder,
    XDG_CACHE_HOME: join(projectRoot, "dist/.cache"),
    // Each of the many processes would read these certificates. Only the rehearsal needs them.
    NODE_EXTRA_CA_CERTS: undefined,
    TEST_EXTRA_CA_CERTS: process.env["NODE_EXTRA_CA_CERTS"],
  };
  try {
    const run = { ...parseArguments(args), environment, signal: interrupted.signal };
    return (await runRequest(run)) ? 0 : 1;
  } catch (error) {
    process.stderr.write(`run-tests: ${error instanceof Error ? error.message : String(error)}\n`);
    return 2;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

if (isMainModule(import.meta.filename)) process.exitCode = await main(process.argv.slice(2));
