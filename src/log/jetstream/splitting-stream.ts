/**
 * A stream for messages of any size. The parts of a large one are stored first, in another stream;
 * then a small reference to them takes its sequence. So the message appears completely or not at
 * all, and fences, conditions and the mapping of indexes to sequences work as for any other.
 *
 *   log     ... 41 │ 42: parts 7, 8, 9 │ 43 ...
 *   parts   ... 7 8 9
 */
import { CronosError } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { isSplitMessageRef } from "./split-message-ref.ts";
import type {
  MessageFeed,
  PublishOutcome,
  ShardStream,
  StreamMessage,
  StreamState,
} from "./shard-stream.ts";
import { MessagePartStore } from "./stored-parts.ts";
import type { MessagePartStreamOpener } from "./stored-parts.ts";

export class MessageSplittingStream implements ShardStream {
  readonly name: string;
  readonly dataBytesMax: number;
  readonly #stream: ShardStream;
  readonly #parts: MessagePartStore;
  /** The number of messages that are queued while a large message's parts are being stored. */
  #waiting = 0;
  #lastSent: Promise<unknown> = Promise.resolve();
  /**
   * The reassemblies in progress, by sequence. A reader that times out and retries joins the
   * existing one.
   */
  readonly #joining = new Map<number, Promise<StreamMessage | null>>();

  constructor(stream: ShardStream, parts: MessagePartStreamOpener, clock: Clock) {
    this.name = stream.name;
    this.dataBytesMax = stream.dataBytesMax;
    this.#stream = stream;
    this.#parts = new MessagePartStore(parts, clock);
  }

  isClosed(): boolean {
    return this.#stream.isClosed();
  }

  publish(sequence: number, fence: number, data: Uint8Array): Promise<PublishOutcome> {
    const isLarge = data.length > this.dataBytesMax;
    if (!isLarge && this.#waiting === 0) return this.#stream.publish(sequence, fence, data);
    this.#waiting++;
    const sent = this.#lastSent.then(async () => {
      const ready = isLarge ? await this.#store(sequence, data) : data;
      this.#waiting--;
      // Wrap the promise in an object, so that the next message does not wait for this one's reply.
      return { outcome: "kind" in ready ? ready : this.#stream.publish(sequence, fence, ready) };
    });
    this.#lastSent = sent;
    return sent.then(({ outcome }) => outcome);
  }

  async get(sequence: number, from: "any" | "leader"): Promise<StreamMessage | null> {
    const message = await this.#stream.get(sequence, from);
    return message !== null && isSplitMessageRef(message) ? this.#join(message) : message;
  }

  follow(sequence: number): MessageFeed {
    return new ReassemblingFeed(this.#stream.follow(sequence), (reference) =>
      this.#join(reference),
    );
  }

  async state(): Promise<StreamState> {
    const state = await this.#stream.state();
    return { ...state, bytes: state.bytes + this.#parts.bytes };
  }

  async purgeBefore(sequence: number): Promise<void> {
    await this.#stream.purgeBefore(sequence);
    await this.#trimParts(sequence);
  }

  async #store(sequence: number, data: Uint8Array): Promise<Buffer | PublishOutcome> {
    const stored = await this.#parts.store(sequence, data);
    // If NATS refused a piece of the split message, remove the pieces that were already stored, or
    // they would keep using up its storage.
    if ("kind" in stored && stored.kind === "refused") await this.#trimParts(0);
    return stored;
  }

  /**
   * Removes the stored pieces of split messages that were refused or precede `before`. Failures are
   * ignored, because the next trim removes any leftovers.
   */
  #trimParts(before: number): Promise<void> {
    return this.#parts.trim(before).catch(() => undefined);
  }

  #join(reference: StreamMessage): Promise<StreamMessage | null> {
    const { sequence } = reference;
    const joining =
      this.#joining.get(sequence) ??
      this.#parts.join(reference).finally(() => this.#joining.delete(sequence));
    this.#joining.set(sequence, joining);
    return joining;
  }
}

type Join = (reference: StreamMessage) => Promise<StreamMessage | null>;

/**
 * A feed that reassembles split messages. It returns each in a batch of its own, to bound memory.
 */
class ReassemblingFeed implements MessageFeed {
  readonly #feed: MessageFeed;
  readonly #join: Join;
  #arrived: readonly StreamMessage[] = [];
  #endWait: (() => void) | undefined;
  #isClosed = false;

  constructor(feed: MessageFeed, join: Join) {
    this.#feed = feed;
    this.#join = join;
  }

  async next(): Promise<readonly StreamMessage[]> {
    const arrived = this.#arrived.length > 0 ? this.#arrived : await this.#feed.next();
    const at = arrived.findIndex(isSplitMessageRef);
    const count = at < 0 ? arrived.length : Math.max(at, 1);
    this.#arrived = arrived.slice(count);
    const [first] = arrived;
    if (at !== 0 || first === undefined) return arrived.slice(0, count);
    if (this.#isClosed) return [];
    return new Promise((resolve, reject) => {
      this.#endWait = () => resolve([]);
      this.#whole(first).then(resolve, reject);
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#feed.close();
    this.#endWait?.();
  }

  async #whole(reference: StreamMessage): Promise<readonly StreamMessage[]> {
    const message = await this.#join(reference);
    if (message !== null) return [message];
    throw new CronosError("UNAVAILABLE", `The parts of message ${reference.sequence} were trimmed`);
  }
}
