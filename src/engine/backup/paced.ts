/** Slows a backup down that a server makes beside its other work. */
import type { Clock } from "../../ports/clock.ts";
import { sleep } from "../../ports/sleep.ts";

/** With the time that reading back takes, a backup still has 100 MB/s. */
const BYTES_PER_MS = 200 * 1024;
/** Timers are not exact: shorter waits are put together. */
const WAIT_MS_MIN = 2;

/** The same chunks, at most so many bytes in any time. What was slow before is not made up for. */
export async function* paced(
  chunks: AsyncIterable<Uint8Array>,
  clock: Pick<Clock, "monotonic" | "after">,
): AsyncGenerator<Uint8Array, void> {
  let dueMs = clock.monotonic();
  for await (const chunk of chunks) {
    yield chunk;
    const nowMs = clock.monotonic();
    dueMs = Math.max(dueMs, nowMs - WAIT_MS_MIN) + chunk.length / BYTES_PER_MS;
    const waitMs = dueMs - nowMs;
    if (waitMs < WAIT_MS_MIN) continue;
    await sleep(clock, waitMs);
  }
}
