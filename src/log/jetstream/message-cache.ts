/**
 * Caches the messages that were read from or published to a stream. Messages never change, and a
 * takeover reads the same ones several times.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import type { PublishOutcome, ShardStream, StreamMessage } from "./shard-stream.ts";

/** Wraps a stream with an unbounded message cache. Use it only for the duration of a takeover. */
export function withMessageCache(stream: ShardStream): ShardStream {
  const known = new Map<number, StreamMessage>();
  return {
    name: stream.name,
    dataBytesMax: stream.dataBytesMax,
    isClosed: () => stream.isClosed(),
    async publish(sequence, fence, data): Promise<PublishOutcome> {
      const outcome = await stream.publish(sequence, fence, data);
      if (outcome.kind === "stored") known.set(sequence, { sequence, fence, data: asBuffer(data) });
      return outcome;
    },
    async get(sequence, from): Promise<StreamMessage | null> {
      const message = known.get(sequence) ?? (await stream.get(sequence, from));
      if (message !== null) known.set(sequence, message);
      return message;
    },
    follow: (sequence) => stream.follow(sequence),
    state: () => stream.state(),
    purgeBefore: (sequence) => stream.purgeBefore(sequence),
  };
}
