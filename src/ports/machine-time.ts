/**
 * Captures the real time and timer functions when this module loads. Applications' tests may
 * install fake timers (node:test, Jest, Vitest, Sinon), and an embedded database must still work.
 * All library code in src/ gets these functions from here; tools/check-layers enforces that.
 *
 * If fakes are already installed at load time, the real functions are obtained from sources that
 * fakes do not patch: prototype methods, and the Date of a new realm.
 */
import { performance } from "node:perf_hooks";
import * as timers from "node:timers";
import * as promises from "node:timers/promises";
import { promisify } from "node:util";
import { runInNewContext } from "node:vm";

/** A handle for cancelling a timer that sleep() has started. */
export interface SleepHandle {
  /** Cancels the wake-up. Does nothing if it has already happened. */
  cancel(): void;
}

type Run = () => void;

const { setTimeout, clearTimeout, setImmediate } = timers;
const { scheduler } = promises;
const wait = originalMethod(scheduler, "wait");
const yieldTurn = originalMethod(scheduler, "yield");
const performanceNow = originalMethod(performance, "now");
const resolved = Promise.resolve();

/**
 * Node's real timer functions link to their promise versions through promisify.custom; fakes do
 * not.
 */
const areTimersReal =
  Reflect.get(setTimeout, promisify.custom) === promises.setTimeout &&
  Reflect.get(setImmediate, promisify.custom) === promises.setImmediate;
/**
 * The real process.nextTick, or undefined if a fake was installed that does not expose the
 * original.
 */
const nextTick = realNextTick(process.nextTick);
const isDateReal = /^function now\(\) \{\s+\[native code\]\s+\}$/.test(
  Function.prototype.toString.call(Date.now),
);

/** Wall-clock Unix ms. */
export const wallTime: () => number = isDateReal
  ? Date.now
  : (runInNewContext("Date.now") as () => number);

/** Returns fractional milliseconds from an arbitrary origin. The value never decreases. */
export function monotonicTime(): number {
  return performanceNow.call(performance);
}

/** Returns how long the event loop has been idle in total, in milliseconds. */
export function idleTime(): number {
  return performance.nodeTiming.idleTime;
}

/** Runs `run` in the next tick of the event loop, like setImmediate(). */
export const runOnNextLoopTick: (run: Run) => void = areTimersReal
  ? setImmediate
  : (run) => void yieldTurn.call(scheduler).then(run);

/** Runs `run` once the microtask queue is empty, normally before any timer or I/O callback. */
export function runAfterMicrotasks(run: Run): void {
  void resolved.then(() => (nextTick === undefined ? runOnNextLoopTick(run) : nextTick(run)));
}

/** Runs `wake` after `ms`, or up to 1 ms earlier. Keeps the process alive only on request. */
export const sleep: (
  ms: number,
  wake: Run,
  options?: { readonly keepsAlive: boolean },
) => SleepHandle = areTimersReal ? sleepOnTimeout : sleepOnScheduler;

function sleepOnTimeout(
  ms: number,
  wake: Run,
  { keepsAlive } = { keepsAlive: false },
): SleepHandle {
  const timeout = setTimeout(wake, ms);
  if (!keepsAlive) timeout.unref();
  return { cancel: () => clearTimeout(timeout) };
}

function sleepOnScheduler(
  ms: number,
  wake: Run,
  { keepsAlive } = { keepsAlive: false },
): SleepHandle {
  const ended = new AbortController();
  const options = { ref: keepsAlive, signal: ended.signal };
  void wait.call(scheduler, ms, options).then(wake, () => undefined);
  return { cancel: () => ended.abort() };
}

/**
 * Runs `run` with a working global setImmediate, for dependencies that would otherwise pick up a
 * fake. Callbacks that `run` schedules get the same treatment. Other code sees the globals
 * unchanged.
 */
export function withRealTimers<T>(run: () => T): T {
  const { setImmediate: found, clearImmediate } = globalThis;
  if (found === setImmediate && areTimersReal) return run();
  Object.assign(globalThis, { setImmediate: plan, clearImmediate: forget });
  try {
    return run();
  } finally {
    Object.assign(globalThis, { setImmediate: found, clearImmediate });
  }
}

/**
 * The number of withRealNextTick() calls in progress. `standIn` remembers the fake that they
 * replaced.
 */
let tickingCount = 0;
let standIn: Readonly<Record<"tick" | "fake", typeof process.nextTick>> | undefined;

/**
 * Runs `run` with the real process.nextTick, which Node's sockets depend on. By default, Sinon
 * fakes that function even for Node's own code.
 */
export async function withRealNextTick<T>(run: () => Promise<T>): Promise<T> {
  if (tickingCount++ === 0 && nextTick !== undefined) {
    standIn = { tick: nextTick.bind(process), fake: process.nextTick };
    if (standIn.fake !== nextTick) process.nextTick = standIn.tick;
  }
  try {
    return await run();
  } finally {
    tickingCount--;
    // Reinstall the fake, unless the program has replaced process.nextTick in the meantime.
    if (tickingCount === 0 && process.nextTick === standIn?.tick) process.nextTick = standIn.fake;
  }
}

/** Returns the prototype's method, which fakes do not patch. In Bun, only the object has it. */
function originalMethod<T extends object, Name extends keyof T>(object: T, name: Name): T[Name] {
  return (Object.getPrototypeOf(object) as Partial<T>)[name] ?? object[name];
}

function realNextTick(found: typeof process.nextTick): typeof process.nextTick | undefined {
  const clock: unknown = Reflect.get(found, "clock");
  if (typeof clock !== "object" || clock === null) return found;
  const original: unknown = Reflect.get(clock, "_nextTick");
  return typeof original === "function" ? (original as typeof process.nextTick) : undefined;
}

interface Planned {
  run: Run | undefined;
}

function plan(run: Run): Planned {
  const planned: Planned = { run };
  runOnNextLoopTick(() => {
    if (planned.run !== undefined) withRealTimers(planned.run);
  });
  return planned;
}

function forget(planned: Planned): void {
  planned.run = undefined;
}
