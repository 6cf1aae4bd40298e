/** Reads the memory and processor usage of a process from Linux's /proc. */
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const kb = 1024;
const mb = 1_000_000;
/** The unit of times in /proc, which is 10 ms on every Linux that Node supports. */
const msPerTick = 10;
/** The indexes of utime and stime among the fields after the parenthesized process name. */
const timeFields = [11, 12] as const;
/** The indexes of cutime and cstime, which count the children that have exited. */
const childTimeFields = [13, 14] as const;
const parentField = 1;

/** Returns the resident memory in MB. */
export function rssMb(pid: number): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  return (Number(/^VmRSS:\s+(\d+) kB$/m.exec(status)?.[1]) * kb) / mb;
}

/** Returns the resident memory in MB, split into anonymous memory (`own`) and mapped files. */
export function residentMb(pid: number): { readonly own: number; readonly mapped: number } {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  const part = (name: string): number => {
    return (Number(new RegExp(`^${name}:\\s+(\\d+) kB$`, "m").exec(status)?.[1]) * kb) / mb;
  };
  return { own: part("RssAnon"), mapped: part("RssFile") };
}

/** Measures processor usage over the next `ms` milliseconds, in percent of one core. */
export async function cpuPercent(pid: number, ms: number): Promise<number> {
  const before = cpuMs(pid);
  const start = performance.now();
  await sleep(ms);
  return ((cpuMs(pid) - before) / (performance.now() - start)) * 100;
}

/** Returns the processor time that a process has used, in ms. */
export function cpuMs(pid: number): number {
  return sumTimes(statFields(pid), timeFields);
}

/** Like cpuMs(), but includes the process's children, such as the backends of PostgreSQL. */
export function cpuMsWithChildren(pid: number): number {
  const times = [...timeFields, ...childTimeFields];
  let ms = sumTimes(statFields(pid), times);
  for (const other of readdirSync("/proc").map(Number).filter(Number.isInteger)) {
    try {
      const fields = statFields(other);
      if (Number(fields[parentField]) === pid) ms += sumTimes(fields, times);
    } catch {
      // The process has exited since the directory was read.
    }
  }
  return ms;
}

/** Returns the bytes that this process has passed to write calls, and those of the pages they changed. */
export function writtenBytes(): { readonly calls: number; readonly pages: number } {
  const io = readFileSync("/proc/self/io", "utf8");
  const field = (name: string) => Number(new RegExp(`^${name}: (\\d+)$`, "m").exec(io)?.[1]);
  return { calls: field("wchar"), pages: field("write_bytes") };
}

function statFields(pid: number): string[] {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  return stat.slice(stat.lastIndexOf(")") + 2).split(" ");
}

function sumTimes(fields: readonly string[], indexes: readonly number[]): number {
  return indexes.reduce((sum, index) => sum + Number(fields[index]), 0) * msPerTick;
}
