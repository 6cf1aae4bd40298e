/**
 * Caches the messages that were read from or published to a stream, because a takeover reads the
 * same ones several times.
 *
 * A message changes only if the servers lose it and another writer reuses its sequence. A takeover
 * that still saw the lost messages would write into the other writer's log, and consider itself
 * the writer too. So each read of the stream's state, with which every step of a takeover begins,
 * also checks the cache.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { SEQUENCES_PER_FENCE } from "./fence.ts";
import { isFenceMessage } from "./message.ts";
import type { PublishOutcome, ShardStream, StreamMessage, StreamState } from "./shard-stream.ts";

type KnownMessages = Map<number, StreamMessage>;

/** Wraps a stream with an unbounded message cache. Use it only for the duration of a takeover. */
export function withMessageCache(stream: ShardStream): ShardStream {
  // The map is replaced instead of cleared, so that replies to earlier requests cannot refill it.
  let current: KnownMessages = new Map();
  return {
    name: stream.name,
    dataBytesMax: stream.dataBytesMax,
    isClosed: () => stream.isClosed(),
    async publish(sequence, fence, data): Promise<PublishOutcome> {
      const known = current;
      const outcome = await stream.publish(sequence, fence, data);
      if (outcome.kind === "stored") known.set(sequence, { sequence, fence, data: asBuffer(data) });
      return outcome;
    },
    async get(sequence, from): Promise<StreamMessage | null> {
      const known = current;
      const message = known.get(sequence) ?? (await stream.get(sequence, from));
      if (message !== null) known.set(sequence, message);
      return message;
    },
    follow: (sequence) => stream.follow(sequence),
    async state(): Promise<StreamState> {
      const [state, isValid] = await Promise.all([stream.state(), isStillStored(stream, current)]);
      if (!isValid) current = new Map();
      return state;
    },
    purgeBefore: (sequence) => stream.purgeBefore(sequence),
  };
}

/** Returns whether the stream confirms the cached messages. A lagging server may fail to. */
async function isStillStored(stream: ShardStream, known: KnownMessages): Promise<boolean> {
  const newest = newestChainedMessage(known);
  if (newest === undefined) return known.size === 0;
  const stored = await stream.get(newest.sequence, "any").catch(() => null);
  return stored !== null && stored.fence === newest.fence && stored.data.equals(newest.data);
}

/**
 * Returns the newest fence or record. Its checksum covers all records before it, which is not true
 * of the messages in the void sequences after a fence.
 */
function newestChainedMessage(known: KnownMessages): StreamMessage | undefined {
  const newestFirst = [...known.values()]
    .filter(({ data }) => data.length > 0)
    .sort((a, b) => b.sequence - a.sequence);
  const [newest] = newestFirst;
  const fence = newestFirst.find(isFenceMessage);
  if (newest === undefined || fence === undefined) return newest;
  return newest.sequence < fence.sequence + SEQUENCES_PER_FENCE ? fence : newest;
}
