/**
 * Waiting in real time, for tests of real processes and sockets. Tests wait for a condition and
 * never for a duration: how long something takes depends on the machine. Code under a simulated
 * clock advances that clock instead.
 */
import assert from "node:assert/strict";
import { setImmediate as turn, setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";

/** Only ends a test that has failed, so it is far beyond what an overloaded machine needs. */
const WAIT_MS_MAX = 120_000;
const PAUSE_MS_MAX = 100;

type Falsy = false | 0 | "" | null | undefined;

export interface UntilOptions {
  /** What a failure should also show, such as the log of a server. */
  readonly explain?: () => string | Promise<string>;
  readonly timeoutMs?: number;
  /**
   * Probes after each turn of the event loop, without pauses. Only for work of this process: a
   * state that lasts a few turns, or a probe that moves a simulated clock in small steps.
   */
  readonly everyTurn?: boolean;
}

/** Calls `probe` until it returns a truthy value, and resolves with that. An error ends it. */
export async function until<T>(
  probe: () => T | Falsy | Promise<T | Falsy>,
  { explain = () => "", timeoutMs = WAIT_MS_MAX, everyTurn = false }: UntilOptions = {},
): Promise<T> {
  const startMs = performance.now();
  for (;;) {
    // Read before the probe, so that a process that was stalled looks once more.
    const waitedMs = performance.now() - startMs;
    const value = await probe();
    if (value) return value;
    if (waitedMs > timeoutMs) {
      assert.fail(`Still false after ${timeoutMs} ms: ${String(probe)}\n${await explain()}`);
    }
    // Short waits end promptly, and long ones take little processor time.
    await (everyTurn ? turn() : sleep(Math.min(1 + waitedMs / 10, PAUSE_MS_MAX)));
  }
}

/** Calls `read` until it returns `expected`; a failure shows the difference. */
export async function untilEqual(
  read: () => unknown,
  expected: unknown,
  options: UntilOptions = {},
): Promise<void> {
  let last: unknown;
  await until(async () => isDeepStrictEqual((last = await read()), expected), {
    ...options,
    explain: async () => {
      const difference = { actual: last, expected, operator: "deepStrictEqual" };
      return `${new assert.AssertionError(difference).message}\n${(await options.explain?.()) ?? ""}`;
    },
  });
}
