/**
 * Processor time, for tests of how much work something takes. Unlike elapsed time, it does not grow
 * when other programs use the machine.
 */
import { readFileSync } from "node:fs";

/** Linux reports processor time in hundredths of a second. */
const TICK_MS = 10;

/** Of all threads of this process, so far. */
export function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

/** Of the main thread of another process, so far. */
export function processorMsOf(pid: number): number {
  // utime and stime are fields 14 and 15.
  const [user, system] = statFields(pid).slice(11, 13);
  return (Number(user) + Number(system)) * TICK_MS;
}

/** Whether its main thread has nothing to do. A thread that waits for a processor is not asleep. */
export function isAsleep(pid: number): boolean {
  return statFields(pid)[0] === "S";
}

/** From field 3 on; the name of the program, field 2, may contain spaces. Needs Linux. */
function statFields(pid: number): string[] {
  const stat = readFileSync(`/proc/${pid}/task/${pid}/stat`, "utf8");
  return stat.slice(stat.lastIndexOf(") ") + 2).split(" ");
}
