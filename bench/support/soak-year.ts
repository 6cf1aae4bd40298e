/**
 * Runs the same load for 365 simulated days on real files, and compares the end with day 60.
 * `scale` shortens the time after day 60, by which all retention periods have passed.
 *
 * Each figure is the median of the two weeks up to that day. Memory and files are measured after a
 * flush and a garbage collection, whose time is not counted. The clients run in the same process.
 */
import { mkdtemp, readdir, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { liveMemory } from "../../test/support/live-memory.ts";
import { DailyLoad } from "./daily-load.ts";
import { medianMeasurements } from "./figures.ts";
import type { Measurements } from "./figures.ts";

const FIRST_DAY = 60;
const LAST_DAY = 365;
const MEASURED_DAYS = 14;
const MB = 1024 * 1024;

export async function soakYear({ scale }: { scale: number }): Promise<Measurements> {
  const lastDay = FIRST_DAY + Math.max(MEASURED_DAYS, Math.round((LAST_DAY - FIRST_DAY) * scale));
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-bench-soak-"));
  const load = await DailyLoad.start(directory);
  try {
    const early = await runUntil(load, FIRST_DAY, directory);
    const late = await runUntil(load, lastDay, directory);
    const figures = Object.entries(early).flatMap(([name, before]): [string, number][] => [
      [`${name}, day ${FIRST_DAY}`, before],
      [`${name}, day ${lastDay}`, late[name] ?? 0],
      [`${name}, ratio`, (late[name] ?? 0) / before],
    ]);
    return Object.fromEntries(figures);
  } finally {
    await load.stop();
    await rm(directory, { recursive: true });
  }
}

async function runUntil(load: DailyLoad, lastDay: number, path: string): Promise<Measurements> {
  const days: Measurements[] = [];
  while (load.day < lastDay) {
    const before = process.cpuUsage();
    await load.runDay();
    const { user, system } = process.cpuUsage(before);
    if (load.day <= lastDay - MEASURED_DAYS) continue;
    const { heap, buffers } = await liveMemory();
    days.push({
      "heap MB": heap / MB,
      "buffers MB": buffers / MB,
      "files MB": (await bytesIn(path)) / MB,
      "CPU ms per day": (user + system) / 1000,
    });
  }
  return medianMeasurements(days);
}

async function bytesIn(directory: string): Promise<number> {
  let bytes = 0;
  for (const name of await readdir(directory, { recursive: true })) {
    // Background work may remove a file after it was listed.
    const file = await stat(join(directory, name)).catch(() => undefined);
    if (file?.isFile() === true) bytes += file.size;
  }
  return bytes;
}
