/**
 * Reads messages that are known to exist, singly (fetchMessage) or as a range (fetchMessages).
 *
 * A "not found" reply is retried for a while, because it may come from a lagging server. If the
 * message stays missing, either it was purged or the stream has a hole.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { retry } from "../../ports/backoff.ts";
import type { Clock } from "../../ports/clock.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import { streamCorruptionError } from "./message.ts";
import { FEED_SILENCE_MS_MAX } from "./shard-stream.ts";
import type { ShardStream, StreamMessage } from "./shard-stream.ts";

/** How long a read of an expected message is retried; a failover takes up to 10 s. */
const fetchMsMax = 30_000;
const backoff = { firstMs: 20, maxMs: 1_000 };

/**
 * The read-ahead limits. The bytes are estimated from recent messages, and limited so that the
 * server never has to buffer more than its max_pending (64 MiB).
 */
const aheadCountMax = 32;
const aheadBytesMax = 16 * 1024 * 1024;

/**
 * The minimum number of messages that justifies the cost of creating a MessageFeed (a bulk reader).
 */
const feedCountMin = 200;

/**
 * Fetches one message. Throws OUT_OF_RANGE if it was purged, CORRUPTION if it is missing without
 * having been purged, or UNAVAILABLE.
 */
export function fetchMessage(
  stream: ShardStream,
  clock: Clock,
  sequence: number,
): Promise<StreamMessage> {
  const isTransient = (error: unknown): boolean =>
    error instanceof CronosError && error.code !== "OUT_OF_RANGE" && !stream.isClosed();
  return retry(clock, { ...backoff, forMs: fetchMsMax, isTransient }, (retries) =>
    attempt(stream, sequence, retries % 2 === 0 ? "any" : "leader"),
  );
}

/**
 * Yields the messages `from` to `to` in order. Long ranges use a bulk reader (MessageFeed), and
 * whatever it does not deliver is fetched with one request per message.
 */
export async function* fetchMessages(
  stream: ShardStream,
  clock: Clock,
  { from, to }: { from: number; to: number },
): AsyncGenerator<StreamMessage, void, undefined> {
  let next = from;
  if (to - from >= feedCountMin) {
    for await (const message of feedMessages(stream, clock, { from, to })) {
      yield message;
      next = message.sequence + 1;
    }
  }
  yield* requestMessages(stream, clock, { from: next, to });
}

/**
 * Returns whether a read error may be transient: there was no reply, or the message was purged,
 * which happens when its sequence came from a lagging NATS server.
 */
export function isTransientReadError(error: unknown): boolean {
  return isCronosError(error, "UNAVAILABLE") || isCronosError(error, "OUT_OF_RANGE");
}

/**
 * Reads a range through a bulk reader (MessageFeed). Stops early on a gap or a stall, so the caller
 * must fetch the rest.
 */
async function* feedMessages(
  stream: ShardStream,
  clock: Clock,
  { from, to }: { from: number; to: number },
): AsyncGenerator<StreamMessage, void, undefined> {
  const feed = stream.follow(from);
  try {
    for (let next = from, quiet = 0; next <= to;) {
      const messages = await awaitWithTimeout(clock, FEED_SILENCE_MS_MAX, feed.next()).catch(
        () => undefined,
      );
      quiet = messages?.length === 0 ? quiet + 1 : 0;
      if (messages === undefined || quiet === 2) return;
      for (const message of messages) {
        if (message.sequence !== next || next > to) return;
        yield message;
        next++;
      }
    }
  } finally {
    feed.close();
  }
}

/** Reads a range with one request per message, keeping several requests in flight. */
async function* requestMessages(
  stream: ShardStream,
  clock: Clock,
  { from, to }: { from: number; to: number },
): AsyncGenerator<StreamMessage, void, undefined> {
  const prefetched: Promise<StreamMessage>[] = [];
  let nextToRequest = from;
  // Assume the maximum message size until a message has been read.
  let bytesGuess = stream.dataBytesMax;
  for (let sequence = from; sequence <= to; sequence++) {
    const countMax = Math.max(1, Math.min(aheadCountMax, Math.floor(aheadBytesMax / bytesGuess)));
    while (nextToRequest <= to && prefetched.length < countMax) {
      const fetching = fetchMessage(stream, clock, nextToRequest++);
      // Suppress unhandled rejections, because a reader that stops early never awaits this request.
      fetching.catch(() => undefined);
      prefetched.push(fetching);
    }
    const message = await prefetched.shift();
    if (message === undefined) return;
    bytesGuess = Math.max(message.data.length, bytesGuess * 0.75, 1);
    yield message;
  }
}

async function attempt(
  stream: ShardStream,
  sequence: number,
  from: "any" | "leader",
): Promise<StreamMessage> {
  const message = await stream.get(sequence, from);
  if (message !== null) return message;
  const { firstSequence } = await stream.state();
  if (sequence >= firstSequence) {
    throw streamCorruptionError(stream.name, sequence, "the message is missing");
  }
  throw new CronosError(
    "OUT_OF_RANGE",
    `Cannot read sequence ${sequence} of stream ${stream.name}: purged before ${firstSequence}`,
    { details: { stream: stream.name, sequence, firstSequence } },
  );
}
