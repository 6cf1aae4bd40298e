/**
 * A process that runs test files, each as a suite, one after the other:
 *
 *   node --test-reporter=reporter.js test-process.js src/a.test.ts src/b.test.ts …
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { inspect } from "node:util";
import { testSeed } from "../../test/support/torture.ts";
import { projectRoot } from "../source-tree.ts";
import { watchLeftovers } from "./leftovers.ts";
import { loadModule } from "./load-module.ts";
import { report } from "./process-events.ts";
import { loadNodeTest, stopPromiseTracking, trackStorages } from "./promise-tracking.ts";
import { releaseCleanups } from "./release-cleanups.ts";

/** Linux reports processor time in hundredths of a second. */
const TICK_MS = 10;
/** From the end of the last test to the end of the process. */
const EXIT_MS_MAX = Number(process.env["TEST_EXIT_MS"] ?? 60_000);

const files = process.argv.splice(2);
const { after, before, beforeEach, describe } = await loadNodeTest();
const disableStorages = trackStorages();

// Loading fast-check takes time, so only where it is used.
if (files.some((file) => /fast-check|-contract\.js/.test(readFileSync(compiled(file), "utf8")))) {
  const { configureGlobal } = await import("fast-check");
  configureGlobal({ seed: testSeed });
}

// Some tests wait for timers that do not keep a process alive, as those of a database do not.
const awake = setInterval(() => {}, 1_000);
after(() => {
  clearInterval(awake);
  const leftovers = watchLeftovers();
  setTimeout(() => {
    endWith(`All tests have ended, but one of them has left something running: ${leftovers()}`);
  }, EXIT_MS_MAX).unref();
});

beforeEach(releaseCleanups);

// The test that was running may now wait for ever.
process.on("uncaughtException", endWith).on("unhandledRejection", endWith);

const loading: Promise<unknown>[] = [];
for (const file of files) {
  describe(file, async () => {
    before(() => {
      stopPromiseTracking();
      disableStorages();
      report({ kind: "begin", file, cpuMs: cpuMs() });
    });
    const loaded = loadModule(compiled(file));
    loading.push(loaded);
    await loaded;
    after(() => report({ kind: "end", file, cpuMs: cpuMs() }));
    // No test begins before all files are loaded: loading would hold it up.
    await Promise.allSettled(loading);
  });
}

function compiled(file: string): string {
  return join(projectRoot, "dist", file.replace(/\.ts$/, ".js"));
}

function endWith(error: unknown): void {
  report({ kind: "uncaught", text: typeof error === "string" ? error : inspect(error) });
  // After the reporter has passed on the results so far.
  setImmediate(() => process.exit(1));
}

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000 + childrenCpuMs();
}

function childrenCpuMs(): number {
  if (process.platform !== "linux") return 0;
  const stat = readFileSync("/proc/self/stat", "utf8");
  // cutime and cstime are fields 16 and 17; the name of the program, field 2, may contain spaces.
  const [user, system] = stat
    .slice(stat.lastIndexOf(") ") + 2)
    .split(" ")
    .slice(13, 15);
  return (Number(user) + Number(system)) * TICK_MS;
}
