/** Reads the memory and processor usage of a process from Linux's /proc. */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const kb = 1024;
const mb = 1_000_000;
/** The unit of times in /proc, which is 10 ms on every Linux that Node supports. */
const msPerTick = 10;
/** The indexes of utime and stime among the fields after the parenthesized process name. */
const timeFields = [11, 12] as const;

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
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return timeFields.reduce((sum, field) => sum + Number(fields[field]), 0) * msPerTick;
}
