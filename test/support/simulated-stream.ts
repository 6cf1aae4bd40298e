/**
 * An in-memory JetStream stream in simulated time, behind an unreliable network. Messages can be
 * lost, reordered or delivered long after their sender timed out. Acknowledgements can be lost, and
 * reads can fail or be served by a lagging server.
 *
 * Like JetStream, it never changes a message, reuses a sequence number, or stores a message whose
 * expected sequence does not match. Only loseAfter() breaks these guarantees.
 */
import { must } from "../../src/base/assert.ts";
import { CronosError } from "../../src/base/errors.ts";
import type {
  MessageFeed,
  PublishOutcome,
  ShardStream,
  StreamMessage,
  StreamState,
} from "../../src/log/jetstream/shard-stream.ts";
import type { Clock } from "../../src/ports/clock.ts";
import type { Random } from "../../src/ports/random.ts";
import type { SimulatedClock } from "../../src/ports/simulated-clock.ts";

export interface StreamFaults {
  /** The probability of losing a message. Like the following faults, it ranges from 0 to 1. */
  readonly lostMessage: number;
  readonly lostAnswer: number;
  readonly noRoom: number;
  readonly noAnswerToRead: number;
  readonly staleRead: number;
  /** The probability that a feed with new messages silently stops delivering. */
  readonly stalledFeed: number;
  /** The maximum delay of a message. Requests time out after `requestMs`. */
  readonly delayMsMax: number;
}

export const noFaults: StreamFaults = {
  lostMessage: 0,
  lostAnswer: 0,
  noRoom: 0,
  noAnswerToRead: 0,
  staleRead: 0,
  stalledFeed: 0,
  delayMsMax: 0,
};

const requestMs = 300;
/** The polling interval, the maximum wait and the maximum batch size of a feed. */
const feedLookMs = 20;
const feedMs = 1_000;
const feedCountMax = 64;
/** The maximum number of changes by which a server can lag. */
const behindMax = 40;

interface Bounds {
  readonly firstSequence: number;
  readonly lastSequence: number;
}

/** The server side of the stream, which holds the stored messages. */
export class SimulatedStream {
  readonly messages = new Map<number, StreamMessage>();
  /** The sequence bounds after each recent change. A lagging server reports an older entry. */
  readonly #bounds: Bounds[] = [{ firstSequence: 1, lastSequence: 0 }];

  /** Decides whether a message of this size is rejected for lack of space. */
  isFull: (bytes: number) => boolean = () => false;
  onStored: (message: StreamMessage) => void = () => {};

  get bytes(): number {
    let bytes = 0;
    for (const { data } of this.messages.values()) bytes += data.length;
    return bytes;
  }

  get firstSequence(): number {
    return this.boundsBehind(0).firstSequence;
  }

  get lastSequence(): number {
    return this.boundsBehind(0).lastSequence;
  }

  boundsBehind(changes: number): Bounds {
    return must(this.#bounds.at(-1 - changes) ?? this.#bounds[0]);
  }

  /** Opens a connection for one writer. Its faults can be changed at any time. */
  connect(options: ConnectionOptions): SimulatedStreamConnection {
    return new SimulatedStreamConnection(this, options);
  }

  /** Stores the message if its sequence directly follows the last stored sequence. */
  apply(sequence: number, fence: number, data: Uint8Array): PublishOutcome {
    if (sequence !== this.lastSequence + 1) return { kind: "out of turn" };
    if (this.isFull(data.length)) {
      return { kind: "refused", error: new CronosError("DISK_FULL", "The servers are full") };
    }
    const message = { sequence, fence, data: Buffer.from(data) };
    this.messages.set(sequence, message);
    this.onStored(message);
    this.#change({ firstSequence: this.firstSequence, lastSequence: sequence });
    return { kind: "stored" };
  }

  purgeBefore(sequence: number): void {
    const { firstSequence, lastSequence } = this;
    for (let at = firstSequence; at < sequence; at++) this.messages.delete(at);
    this.#change({ firstSequence: Math.max(firstSequence, sequence), lastSequence });
  }

  /** Drops the messages after `sequence`, as a power loss does on servers that do not fsync. */
  loseAfter(sequence: number): void {
    const { firstSequence, lastSequence } = this;
    for (let at = sequence + 1; at <= lastSequence; at++) this.messages.delete(at);
    const bounds = { firstSequence: Math.min(firstSequence, sequence + 1), lastSequence: sequence };
    this.#bounds.splice(0, Infinity, bounds);
  }

  #change(bounds: Bounds): void {
    this.#bounds.push(bounds);
    if (this.#bounds.length > behindMax) this.#bounds.shift();
  }
}

export interface ConnectionOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly faults: StreamFaults;
}

/** One writer's connection to the stream, which injects the faults. */
export class SimulatedStreamConnection implements ShardStream {
  readonly name = "simulated";
  readonly dataBytesMax = 2 * 1024 * 1024;
  faults: StreamFaults;
  isGone = false;
  /** The sequence number of each publish attempt. */
  readonly sent: number[] = [];
  readonly #stream: SimulatedStream;
  readonly #clock: Clock;
  readonly #random: Random;

  constructor(stream: SimulatedStream, { clock, random, faults }: ConnectionOptions) {
    this.#stream = stream;
    this.#clock = clock;
    this.#random = random;
    this.faults = faults;
  }

  isClosed(): boolean {
    return this.isGone;
  }

  publish(sequence: number, fence: number, data: Uint8Array): Promise<PublishOutcome> {
    // Copy the data, because a message in flight must not change with the caller's buffer.
    const sent = Buffer.from(data);
    this.sent.push(sequence);
    return new Promise((resolve) => {
      this.#clock.after(requestMs, () => resolve({ kind: "unknown", cause: "time-out" }));
      if (this.#happens(this.faults.noRoom)) {
        const error = new CronosError("DISK_FULL", "No room in the simulated stream");
        this.#later(() => resolve({ kind: "refused", error }));
        return;
      }
      if (this.#happens(this.faults.lostMessage)) return;
      this.#later(() => {
        const outcome = this.#stream.apply(sequence, fence, sent);
        if (!this.#happens(this.faults.lostAnswer)) this.#later(() => resolve(outcome));
      });
    });
  }

  async get(sequence: number, from: "any" | "leader"): Promise<StreamMessage | null> {
    await this.#answer();
    const { staleRead } = this.faults;
    const chance = from === "any" ? staleRead : staleRead / 4;
    if (sequence > this.#bounds(chance).lastSequence) return null;
    const message = this.#stream.messages.get(sequence);
    return message === undefined ? null : { ...message, data: Buffer.from(message.data) };
  }

  /** Opens a feed that lags by a varying amount and can lose messages. */
  follow(from: number): MessageFeed {
    let next = from;
    const state = { isClosed: false, isStalled: false };
    const take = (): StreamMessage[] => {
      const { lastSequence } = this.#bounds(this.faults.staleRead);
      if (next <= lastSequence) state.isStalled ||= this.#happens(this.faults.stalledFeed);
      if (state.isStalled) return [];
      const messages: StreamMessage[] = [];
      const first = Math.max(next, this.#stream.firstSequence);
      for (next = first; next <= lastSequence && messages.length < feedCountMax; next++) {
        const message = must(this.#stream.messages.get(next));
        const isLost = this.#happens(this.faults.lostAnswer / 10);
        if (!isLost) messages.push({ ...message, data: Buffer.from(message.data) });
      }
      return messages;
    };
    return {
      next: async () => {
        for (let waitedMs = 0; waitedMs < feedMs && !state.isClosed; waitedMs += feedLookMs) {
          await this.#answer();
          const messages = take();
          if (messages.length > 0) return messages;
          await new Promise<void>((resolve) => void this.#clock.after(feedLookMs, resolve));
        }
        return [];
      },
      close: () => {
        state.isClosed = true;
      },
    };
  }

  async state(): Promise<StreamState> {
    await this.#answer();
    return { ...this.#bounds(this.faults.staleRead), bytes: this.#stream.bytes };
  }

  async purgeBefore(sequence: number): Promise<void> {
    await this.#answer();
    this.#stream.purgeBefore(sequence);
  }

  #bounds(staleRead: number): Bounds {
    const changes = this.#happens(staleRead) ? this.#random.below(behindMax) : 0;
    return this.#stream.boundsBehind(changes);
  }

  async #answer(): Promise<void> {
    await new Promise<void>((resolve) => this.#later(resolve));
    if (this.isGone || this.#happens(this.faults.noAnswerToRead)) {
      throw new CronosError("UNAVAILABLE", "No answer from the simulated stream");
    }
  }

  #later(act: () => void): void {
    const delayMs = this.faults.delayMsMax === 0 ? 0 : this.#random.below(this.faults.delayMsMax);
    this.#clock.after(delayMs, act);
  }

  #happens(chance: number): boolean {
    return chance > 0 && this.#random.next() < chance;
  }
}

const stepMs = 20;
const stepsMax = 20_000;

/** Advances simulated time until `work` settles, and returns its result. */
export async function untilSettled<T>(clock: SimulatedClock, work: Promise<T>): Promise<T> {
  const state = { isSettled: false };
  const settle = (): void => {
    state.isSettled = true;
  };
  work.then(settle, settle);
  for (let steps = 0; !state.isSettled; steps++) {
    if (steps === stepsMax) throw new Error(`Not settled in ${stepMs * stepsMax} simulated ms`);
    await clock.advance(stepMs);
  }
  return work;
}
