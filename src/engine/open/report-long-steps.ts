/**
 * Logs the operations of an embedded database that hold the thread. As in a server, these lines are
 * not warnings: they depend on the machine's speed, and programs may treat a warning as a failure.
 */
import type { Clock } from "../../ports/clock.ts";
import { onLongStep } from "../../ports/step-timer.ts";
import { WarningThrottle } from "../common/warning-throttle.ts";

/** Reports until the returned function is called. */
export function reportLongSteps(clock: Clock, info: (message: string) => void): () => void {
  const throttle = new WarningThrottle({ clock, warn: info });
  return onLongStep((operation, ms) => {
    const text = `${operation} held the thread for ${Math.round(ms)} ms, so due events had to wait`;
    throttle.warn(operation, text);
  });
}
