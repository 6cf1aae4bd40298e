/**
 * Measures the backup, restore and import commands. --scale 0.1
 *
 *   backup    backs up about 1 GB of events, keys, documents and points over HTTP
 *   others    p99 latency of a client that uses a key every 2 ms, before and during the backup
 *   restore   restores that backup, which a server then opens
 *   import    imports a line protocol file, compared with sending its lines on four connections
 *
 * The times include process startup, so small scales give lower rates. Processor time is the sum
 * for the command and the server, and hardly depends on other programs.
 */
import assert from "node:assert/strict";
import { readFileSync, statSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { runCommand, ServerProcess } from "../test/support/server-process.ts";
import { withDirectory } from "./support/cronosdb.ts";
import { formatMeasurement } from "./support/figures.ts";
import {
  dataKinds,
  dataLoaders,
  pointBodies,
  respLink,
  setKeys,
  writePoints,
} from "./support/fill.ts";
import { formatMachine, describeMachine } from "./support/machine.ts";
import { cpuMs } from "./support/process-usage.ts";
import { markdownTable } from "./support/results.ts";

const EACH_KIND = 100_000;
const LARGE_KEYS = 200_000;
const LARGE_KEY_BYTES = 4_000;
const IMPORTED_POINTS = 2_000_000;
/** The time allowed for background work after loading, and again for the baseline p99. */
const REST_MS = 10_000;
const PAUSE_MS = 2;

/** A throughput per second of wall-clock time and per second of processor time. */
export interface Rate {
  readonly wall: number;
  readonly processor: number;
}

export interface BackupMeasurements {
  readonly megabytes: number;
  readonly backup: Rate;
  readonly p99Ms: { readonly before: number; readonly meanwhile: number };
  readonly restore: Rate;
  /** The import and ingest rates, in points. */
  readonly import: Rate;
  readonly ingest: Rate;
}

export async function benchBackup(scale: number): Promise<BackupMeasurements> {
  return withDirectory(async (directory) => {
    return { ...(await backupAndRestore(directory, scale)), ...(await imports(directory, scale)) };
  });
}

async function backupAndRestore(directory: string, scale: number) {
  const file = join(directory, "a.backup");
  const restored = join(directory, "restored");
  const count = hundreds(EACH_KIND * scale);
  const large = hundreds(LARGE_KEYS * scale);
  const { time, p99Ms } = await serving(join(directory, "data"), async (server) => {
    for (const kind of dataKinds) await dataLoaders[kind](server, count);
    await setKeys(server, { count: large, bytes: LARGE_KEY_BYTES });
    await sleep(REST_MS * scale);
    const before = await p99While(server, sleep(REST_MS * scale));
    const backup = timed(server, () => command("backup", server.url(""), file));
    const meanwhile = await p99While(server, backup);
    return { time: await backup, p99Ms: { before, meanwhile } };
  });
  const restoring = await timed(undefined, () => command("restore", file, restored));
  await serving(restored, async (server) => {
    const link = await respLink(server);
    assert.equal(await link.request(["DBSIZE"]).finally(() => link.close()), count + large + 1);
  });
  const megabytes = statSync(file).size / 1e6;
  return { megabytes, p99Ms, backup: rate(megabytes, time), restore: rate(megabytes, restoring) };
}

async function imports(directory: string, scale: number) {
  const count = hundreds(IMPORTED_POINTS * scale);
  const bodies = [...pointBodies(count)];
  const file = join(directory, "points.txt");
  await writeFile(file, bodies);
  const ingest = await serving(join(directory, "ingested"), (server) => {
    return timed(server, () => writePoints(server, bodies.values()));
  });
  const imported = await serving(join(directory, "imported"), (server) => {
    return timed(server, async () => {
      const told = await command("import", "influx", file, "--db=d", `--server=${server.url("")}`);
      assert.equal(told, `${count} points written\n`);
    });
  });
  return { import: rate(count, imported), ingest: rate(count, ingest) };
}

async function serving<T>(dataDir: string, run: (server: ServerProcess) => Promise<T>): Promise<T> {
  const server = await ServerProcess.start(dataDir);
  return run(server).finally(() => server.stop("SIGKILL"));
}

/** Runs a CLI command and returns its stderr. Its checkpoint goes to a temporary directory. */
async function command(...args: readonly string[]): Promise<string> {
  const { code, stderr } = await withDirectory((state) => {
    return runCommand(args, { XDG_STATE_HOME: state });
  });
  assert.equal(code, 0, stderr);
  return stderr;
}

async function p99While(server: ServerProcess, work: Promise<unknown>): Promise<number> {
  const state = { isDone: false };
  const end = (): void => void (state.isDone = true);
  work.then(end, end);
  const link = await respLink(server);
  const times: number[] = [];
  do {
    const start = performance.now();
    await link.request(times.length % 2 === 0 ? ["SET", "other", times.length] : ["GET", "other"]);
    times.push(performance.now() - start);
    await sleep(PAUSE_MS);
  } while (!state.isDone);
  link.close();
  return times.toSorted((a, b) => a - b)[Math.floor(times.length * 0.99)] ?? 0;
}

/** Returns the wall-clock time and the processor time of `run`, in seconds. */
async function timed(server: ServerProcess | undefined, run: () => Promise<unknown>) {
  const usedMs = (): number => endedChildrenMs() + (server === undefined ? 0 : cpuMs(server.pid));
  const start = performance.now();
  const used = usedMs();
  await run();
  return { wall: (performance.now() - start) / 1000, processor: (usedMs() - used) / 1000 };
}

/** Returns the processor time of exited children: cutime plus cstime in /proc, in 10 ms ticks. */
function endedChildrenMs(): number {
  const stat = readFileSync("/proc/self/stat", "utf8");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[13]) + Number(fields[14])) * 10;
}

function rate(amount: number, seconds: Rate): Rate {
  return { wall: amount / seconds.wall, processor: amount / seconds.processor };
}

function hundreds(count: number): number {
  return Math.ceil(count / 100) * 100;
}

function print({ megabytes, p99Ms, ...rates }: BackupMeasurements): void {
  const row = (name: string, { wall, processor }: Rate, target: string): string[] => {
    return [name, formatMeasurement(wall), formatMeasurement(processor), target];
  };
  console.log(
    markdownTable([
      ["", "per second", "per second of processor time", "target"],
      row(`backup of ${formatMeasurement(megabytes)} MB, MB`, rates.backup, "≥ 100"),
      row("restore, MB", rates.restore, "≥ 50"),
      row("import of line protocol, points", rates.import, "as over HTTP"),
      row("the same over HTTP, points", rates.ingest, ""),
    ]),
  );
  const [before, meanwhile] = [p99Ms.before, p99Ms.meanwhile].map(formatMeasurement);
  const ratio = formatMeasurement(p99Ms.meanwhile / p99Ms.before);
  console.log(`\np99 of others: ${before} ms before, ${meanwhile} ms meanwhile: ${ratio} (< 2)`);
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({ options: { scale: { type: "string", default: "1" } } });
  console.log(`${formatMachine(describeMachine())}\n`);
  print(await benchBackup(Number(values.scale)));
}
