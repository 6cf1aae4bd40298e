/**
 * Measures the disk, memory and CPU cost of a million events, keys, documents or points. --count N
 *
 * Each kind of data gets a new server. Disk use is the size of the store after everything has been
 * flushed. Memory is sampled after the last write and excludes pages of mapped files.
 */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { open } from "../src/engine/open/open.ts";
import { ServerProcess } from "../test/support/server-process.ts";
import { withDirectory } from "./support/cronosdb.ts";
import { formatMeasurement } from "./support/figures.ts";
import { dataKinds, dataLoaders } from "./support/fill.ts";
import type { DataKind } from "./support/fill.ts";
import { formatMachine, describeMachine } from "./support/machine.ts";
import { cpuMs, residentMb } from "./support/process-usage.ts";
import { markdownTable } from "./support/results.ts";

export interface Sizing {
  /** The disk space per item. */
  readonly diskBytes: number;
  readonly processorUs: number;
  readonly memoryMb: number;
}

export function benchSizing(kind: DataKind, count: number): Promise<Sizing> {
  return withDirectory(async (directory) => {
    const server = await ServerProcess.start(directory);
    const startMs = cpuMs(server.pid);
    const used = await dataLoaders[kind](server, count)
      .then(() => ({ ms: cpuMs(server.pid) - startMs, memoryMb: residentMb(server.pid).own }))
      .finally(() => server.stop());
    const db = await open(directory);
    await db.admin.compact().finally(() => db.close());
    const diskBytes = bytesIn(join(directory, "store")) / count;
    return { diskBytes, processorUs: (used.ms * 1000) / count, memoryMb: used.memoryMb };
  });
}

function bytesIn(directory: string): number {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  return names.reduce((sum, name) => sum + statSync(join(directory, name)).blocks * 512, 0);
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({ options: { count: { type: "string", default: "1000000" } } });
  console.log(`${formatMachine(describeMachine())}\n`);
  const rows = [["", "bytes on disk, each", "µs of processor, each", "memory, MB"]];
  for (const kind of dataKinds) {
    const { diskBytes, processorUs, memoryMb } = await benchSizing(kind, Number(values.count));
    rows.push([kind, ...[diskBytes, processorUs, memoryMb].map(formatMeasurement)]);
  }
  console.log(markdownTable(rows));
}
