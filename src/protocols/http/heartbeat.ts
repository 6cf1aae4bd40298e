/** Sends heartbeats on a response stream that may be idle for a long time. */
import type { PassThrough } from "node:stream";
import type { Clock } from "../../ports/clock.ts";

const heartbeatMs = 15_000;

/** Writes the text at intervals, unless other data is waiting. */
export function startHeartbeat(
  stream: PassThrough,
  clock: Clock,
  text: string,
): { cancel(): void } {
  let timer = clock.after(heartbeatMs, beat);
  function beat(): void {
    // Skip the heartbeat if the stream's buffer is full: the client still has data to read.
    if (!stream.writableNeedDrain && !stream.writableEnded) stream.write(text);
    timer = clock.after(heartbeatMs, beat);
  }
  return { cancel: () => timer.cancel() };
}
