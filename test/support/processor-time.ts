/**
 * Processor time, for tests of how much work something takes. Unlike elapsed time, it does not grow
 * when other programs use the machine.
 */
import { readFileSync } from "node:fs";

/** Linux reports processor time in hundredths of a second. */
const TICK_MS = 10;

/** Returns the processor time used so far by all threads of this process. */
export function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

/** Returns the processor time used so far by the main thread of another process. */
export function processorMsOf(pid: number): number {
  // utime and stime are fields 14 and 15.
  const [user, system] = statFields(pid).slice(11, 13);
  return (Number(user) + Number(system)) * TICK_MS;
}

/** Reports whether the main thread of a process is sleeping, rather than running or runnable. */
export function isAsleep(pid: number): boolean {
  return statFields(pid)[0] === "S";
}

/** Reads Linux's stat file from field 3 on. Field 2, the program name, may contain spaces. */
function statFields(pid: number): string[] {
  const stat = readFileSync(`/proc/${pid}/task/${pid}/stat`, "utf8");
  return stat.slice(stat.lastIndexOf(") ") + 2).split(" ");
}
