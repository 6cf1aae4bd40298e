/** Reads the processor time of the calling thread, without that of the compiler, collector and disk threads. */
import { readFileSync } from "node:fs";
import { runtime } from "./runtime.ts";

/** Node has this method from 22.19 on. */
const modern: NodeJS.Process & { threadCpuUsage?(): NodeJS.CpuUsage } = process;
/** Deno would ask its user for permission to read the file. */
let hasSchedulerStatistics = runtime !== "deno" && process.platform === "linux";

/** Returns milliseconds, or undefined if the system does not report them. */
export function threadMs(): number | undefined {
  const usage = runtime === "node" ? modern.threadCpuUsage?.() : undefined;
  if (usage !== undefined) return (usage.user + usage.system) / 1_000;
  if (!hasSchedulerStatistics) return undefined;
  const ms = readSchedulerStatistics();
  hasSchedulerStatistics = ms > 0;
  return hasSchedulerStatistics ? ms : undefined;
}

/** The first number of the file is in nanoseconds. Some kernels lack the file, or report 0. */
function readSchedulerStatistics(): number {
  try {
    // Only with this encoding, Node reads the file in one native call.
    return Number.parseInt(readFileSync("/proc/thread-self/schedstat", "utf8"), 10) / 1e6;
  } catch {
    return 0;
  }
}
