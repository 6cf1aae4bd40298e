/**
 * Logs the operations of an embedded database that hold the thread. As in a server, these lines are
 * not warnings: they depend on the machine's speed, and programs may treat a warning as a failure.
 */
import type { Clock } from "../../ports/clock.ts";
import { machineClock } from "../../ports/real-clock.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import { STALL_MS } from "../../ports/stall-detector.ts";
import { onLongStep } from "../../ports/step-timer.ts";
import { WarningThrottle } from "../common/warning-throttle.ts";

/** Reports until the returned function is called. */
export function reportLongSteps(clock: Clock, info: (message: string) => void): () => void {
  const throttle = new WarningThrottle({ clock, warn: info });
  const report = (operation: string, ms: number): void => {
    const text = `${operation} held the thread for ${Math.round(ms)} ms, so due events had to wait`;
    throttle.warn(operation, text);
  };
  const ignoreSteps = onLongStep(report);
  const ignoreUpkeep = schedulerOf(machineClock).stalls.onUpkeepStall(
    ({ operation, processorMs }) => {
      if (processorMs > STALL_MS) report(`Background work (${operation})`, processorMs);
    },
  );
  return () => {
    ignoreSteps();
    ignoreUpkeep();
  };
}
