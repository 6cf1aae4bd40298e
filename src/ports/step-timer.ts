/**
 * Finds the steps of an embedded database that hold the thread. The scheduler cannot do that, because
 * it counts work until its promises have settled, which includes the application's code after an
 * await. So only synchronous steps are timed here. All databases of a thread share the listeners.
 */
import { ProcessorStopwatch } from "./processor-stopwatch.ts";
import { machineClock } from "./real-clock.ts";
import { STALL_MS } from "./stall-detector.ts";

type Listener = (operation: string, ms: number) => void;

const listeners = new Set<Listener>();
let stopwatch = new ProcessorStopwatch(machineClock);
let isInStep = false;

/** Calls `listener` after each long step, until the returned function is called. */
export function onLongStep(listener: Listener): () => void {
  if (listeners.size === 0) stopwatch = new ProcessorStopwatch(machineClock);
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

/** Returns false if nobody listens, or if the running code counts toward an outer step. */
export function areStepsTimed(): boolean {
  return listeners.size > 0 && !isInStep;
}

/** `operation` must come from a fixed set of names. */
export function timeStep<T>(operation: string, run: () => T): T {
  if (!areStepsTimed()) return run();
  const end = beginStep(operation);
  isInStep = true;
  try {
    return run();
  } finally {
    isInStep = false;
    end();
  }
}

/** Returns the function that ends the step. It must be called before any await, or not at all. */
export function beginStep(operation: string): () => void {
  const before = stopwatch.read();
  return () => {
    const ms = stopwatch.read() - before;
    if (ms <= STALL_MS) return;
    // A listener may use the database, which is not allowed inside an operation.
    for (const listener of listeners) machineClock.afterPromises(() => listener(operation, ms));
  };
}
