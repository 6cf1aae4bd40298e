/**
 * Waiting in real time, for tests of real processes and sockets. Tests wait for a condition and
 * never for a duration: how long something takes depends on the machine. Code under a simulated
 * clock advances that clock instead.
 */
import assert from "node:assert/strict";
import { setImmediate as turn, setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";

/** The default timeout. It only ends failed tests, so it far exceeds what a slow machine needs. */
const WAIT_MS_MAX = 120_000;
const PAUSE_MS_MAX = 100;

type Falsy = false | 0 | "" | null | undefined;

export interface UntilOptions {
  /** Returns extra context for the timeout error, such as the log of a server. */
  readonly explain?: () => string | Promise<string>;
  readonly timeoutMs?: number;
  /**
   * Polls on every tick of the event loop instead of sleeping. Use it only for in-process work,
   * such as a state that lasts a few ticks or a probe that advances a simulated clock.
   */
  readonly everyTurn?: boolean;
}

/** Polls `probe` until it returns a truthy value, and returns that. Rejects if `probe` throws. */
export async function until<T>(
  probe: () => T | Falsy | Promise<T | Falsy>,
  { explain = () => "", timeoutMs = WAIT_MS_MAX, everyTurn = false }: UntilOptions = {},
): Promise<T> {
  const startMs = performance.now();
  for (;;) {
    // Read the time first, so that a stalled process polls once more before it times out.
    const waitedMs = performance.now() - startMs;
    const value = await probe();
    if (value) return value;
    if (waitedMs > timeoutMs) {
      assert.fail(`Still false after ${timeoutMs} ms: ${String(probe)}\n${await explain()}`);
    }
    // Back off, so that short waits end promptly and long waits use little processor time.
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
