/** Throttles a backup so that it does not starve the server's other work. */
import type { Clock } from "../../ports/clock.ts";
import { sleep } from "../../ports/sleep.ts";

/** At this rate a backup still reaches 100 MB/s, including the time to read it back. */
const BYTES_PER_MS = 200 * 1024;
/** Timers are imprecise, so shorter waits are accumulated until they reach this length. */
const WAIT_MS_MIN = 2;

/**
 * Passes chunks through at no more than BYTES_PER_MS. A slow period does not allow a burst later.
 */
export async function* throttleChunks(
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
