/**
 * The minimal interface that the log needs from a JetStream stream. nats-shard-stream.ts is the
 * real implementation. test/support/simulated-stream.ts loses, delays and reorders messages
 * according to a seed, so that the protocol can be tested against a faulty network.
 *
 * A stream is a list of messages with the sequences 1, 2, 3, ... A message never changes or moves,
 * and only a prefix can be purged. A message that a read returns is therefore final. A read that
 * finds nothing proves nothing, because a lagging server may have replied.
 */
import type { CronosError } from "../../base/errors.ts";

/** A raw stored message. message.ts decodes it. */
export interface StreamMessage {
  readonly sequence: number;
  /**
   * For a log record, the stream sequence of its writer's takeover message (fence). It is 0 in
   * fences and in the empty filler messages after them.
   */
  readonly fence: number;
  readonly data: Buffer;
}

/** The outcome of publishing a message. */
export type PublishOutcome =
  /** A majority of the servers has stored the message at the requested sequence. */
  | { readonly kind: "stored" }
  /** The message was rejected because the stream's last sequence was not the expected one. */
  | { readonly kind: "out of turn" }
  /** The servers rejected the message for a reason other than its sequence. */
  | { readonly kind: "refused"; readonly error: CronosError }
  /** There was no conclusive reply. The message may have been stored, or may be stored later. */
  | { readonly kind: "unknown"; readonly cause: unknown };

export interface StreamState {
  /** The oldest sequence that has not been purged, or `lastSequence` + 1 if the stream is empty. */
  readonly firstSequence: number;
  /** The newest sequence ever assigned, or 0 in a new stream. */
  readonly lastSequence: number;
  readonly bytes: number;
}

/**
 * The default request timeout. It is long enough for a busy cluster, and short enough to abandon a
 * request to a dead leader before a new leader is elected.
 */
export const NATS_REQUEST_TIMEOUT_MS = 1_000;

/**
 * A MessageFeed (a bulk reader) that is silent for this long is abandoned. A healthy one gets a
 * reply every 2 s even when the stream is idle.
 */
export const FEED_SILENCE_MS_MAX = 6_000;

/** Reads a stream's messages in batches as they arrive. */
export interface MessageFeed {
  /**
   * Returns the next messages in order, or an empty array if the stream is idle. Network failures
   * can leave gaps in the sequences, which the caller must read with a new feed. Throws
   * UNAVAILABLE.
   */
  next(): Promise<readonly StreamMessage[]>;
  /** Closes the feed and ends any pending next(). It is safe to call more than once. */
  close(): void;
}

export interface ShardStream {
  readonly name: string;
  /**
   * The maximum size of one message's `data`. A MessageSplittingStream accepts larger data and
   * splits it.
   */
  readonly dataBytesMax: number;
  /** Returns whether the connection is permanently closed. */
  isClosed(): boolean;
  /**
   * Stores `data` at exactly this sequence, or not at all: the servers check, when they apply it,
   * that `sequence - 1` is the newest. Never rejects. Messages are sent in the order of the calls.
   */
  publish(sequence: number, fence: number, data: Uint8Array): Promise<PublishOutcome>;
  /**
   * Returns the message, or null if the replying server lacks it. Reading from "any" server is
   * faster and works during elections; the "leader" is less likely to lag. Throws UNAVAILABLE.
   */
  get(sequence: number, from: "any" | "leader"): Promise<StreamMessage | null>;
  /**
   * Opens an endless feed that starts at `sequence`, or at the oldest message if that was purged.
   */
  follow(sequence: number): MessageFeed;
  /** Returns the state according to the stream's leader, which may be stale. Throws UNAVAILABLE. */
  state(): Promise<StreamState>;
  /** Removes every message before `sequence`. Throws UNAVAILABLE. */
  purgeBefore(sequence: number): Promise<void>;
}
