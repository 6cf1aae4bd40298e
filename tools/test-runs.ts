/**
 * How the test files share processes and processors.
 *
 * A process runs many of the files beside sources, each as a suite of its own: starting Node and
 * loading the sources takes longer than most files' tests. Others have a process each, because they
 * start servers and change what belongs to the process. Several processes run at a time, except for
 * tests that measure time.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { projectRoot } from "./source-tree.ts";

/** Files that have the machine alone, and why; besides all benchmarks. */
export const alone: Readonly<Record<string, string>> = {
  "dist/src/ports/real-clock.test.js": "timers have 250 ms to notice a step of the clock",
  "dist/test/crash/kill-events.test.js": "a killed database is ready again within 2 s",
  "dist/test/end-to-end/foreign-grpc.test.js": "clients have 200 ms to answer a ping",
  "dist/test/promises/groups.test.js": "ten thousand subscribers have 20 s",
  "dist/test/server/client-failover.test.js": "clients wait 30 s for the next server",
  "dist/test/server/clients.test.js": "transactions that wait are to be seen before their limit",
  "dist/test/server/cluster-backup.test.js": "a backup ends when its node gets another role",
  "dist/test/server/cluster.test.js": "a node that is held up for seconds does not lead any more",
  "dist/test/server/detach-shards.test.js": "a node that stops has 4 s to align its shards",
  "dist/test/server/guard-rails.test.js": "limits for the time of requests, some under 100 ms",
  "dist/test/server/sharded-cluster.test.js": "twelve processes must keep their leases",
};

/** Of the files beside sources. */
const filesPerProcess = 32;

export interface TestRun {
  /** The files of each process. */
  readonly processes: readonly (readonly string[])[];
  /** How many processes run at a time. */
  readonly concurrency: number;
}

/** One run after the other: tests beside their sources, those across layers, those alone. */
export function runsOf(files: readonly string[]): readonly TestRun[] {
  const cores = availableParallelism();
  const isAlone = (file: string): boolean => file in alone || file.startsWith("dist/bench/");
  const shared = files.filter((file) => !isAlone(file));
  const unit = shared.filter((file) => file.startsWith("dist/src/"));
  const across = shared.filter((file) => !unit.includes(file));
  const runs = [
    { processes: chunksOf(unit, filesPerProcess), concurrency: cores },
    // These wait for servers and clocks half of the time.
    { processes: chunksOf(across, 1), concurrency: cores + 1 },
    { processes: chunksOf(files.filter(isAlone), 1), concurrency: 1 },
  ];
  return runs.filter(({ processes }) => processes.length > 0);
}

/** Each file in a process of its own, one at a time. */
export function tortureRun(files: readonly string[]): TestRun {
  return { processes: chunksOf(files, 1), concurrency: 1 };
}

function chunksOf(files: readonly string[], size: number): readonly (readonly string[])[] {
  const count = Math.ceil(files.length / size);
  return Array.from({ length: count }, (_, n) => files.slice(n * size, (n + 1) * size));
}

/**
 * No test begins before all files are loaded: loading would hold it up. Some wait for timers that
 * do not keep a process alive, as those of a database in a program do not.
 */
const programStart = `
import { after, describe } from "node:test";
const awake = setInterval(() => {}, 1_000);
after(() => clearInterval(awake));
const loading = [];
async function load(file) {
  loading.push(file);
  await file;
  await Promise.allSettled(loading);
}
`;

/** Gives fast-check its seed. Loading it takes time, so only where it is used. */
function seeding(files: readonly string[], seed: number | undefined): string {
  const paths = files.map((file) => join(projectRoot, file)).filter(existsSync);
  const isUsed = paths.some((path) => readFileSync(path, "utf8").includes("fast-check"));
  if (seed === undefined || !isUsed) return "";
  const url = JSON.stringify(import.meta.resolve("fast-check"));
  return `import { configureGlobal } from ${url};\nconfigureGlobal({ seed: ${seed} });\n`;
}

/**
 * Writes a program for each process into the folder, named after its first file. Without a seed,
 * properties are tried on other cases each time.
 */
export function writeProcesses(
  processes: TestRun["processes"],
  folder: string,
  seed?: number,
): string[] {
  return processes.map((files) => {
    const suites = files.map((file) => {
      const name = JSON.stringify(file.replace(/^dist\/(.*)\.js$/, "$1.ts"));
      const url = JSON.stringify(pathToFileURL(join(projectRoot, file)).href);
      return `describe(${name}, () => load(import(${url})));\n`;
    });
    const path = join(folder, `${files[0]?.replaceAll("/", "-").replace(/\.js$/, "")}.mjs`);
    writeFileSync(path, programStart + seeding(files, seed) + suites.join(""));
    return path;
  });
}
