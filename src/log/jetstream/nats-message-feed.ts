/**
 * The messages of a stream in bulk, through a consumer that is made for it: 16,000 a second where
 * single requests bring 2,000. The consumer has one replica, in memory, and keeps no account of
 * what was read; when its server ends, the feed ends, and the caller opens another one.
 *
 * It requests a batch, and the next one when half of it has come: the servers end a batch by its
 * bytes without a word.
 *
 * Works on nats-server 2.9 and newer. Batches of direct gets need 2.11.
 */
import { AckPolicy, DeliverPolicy } from "@nats-io/jetstream";
import type { JetStreamManager } from "@nats-io/jetstream";
import { createInbox } from "@nats-io/transport-node";
import type { Msg, NatsConnection, Subscription } from "@nats-io/transport-node";
import { isError } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";
import { fenceHeader } from "./nats-message.ts";
import type { MessageFeed, StreamMessage } from "./shard-stream.ts";

/** What the servers send for one request. A message may have 8 MB. */
const BATCH_COUNT = 512;
const BATCH_BYTES = 16 * 1024 * 1024;
/** How long a request waits for messages. */
const WAIT_MS = 2_000;
/** The servers forget a consumer that requests nothing for so long. */
const FORGET_MS = 30_000;

const nsPerMs = 1_000_000;
/** A status that only says that the request still waits. */
const heartbeatCode = 100;
/** Nothing came in time. */
const quietCodes: ReadonlySet<number> = new Set([404, 408]);
/** The batch has as many bytes as were requested, or is complete. */
const fullBatch = /maxbytes|batch completed/i;

interface FeedPlace {
  readonly stream: string;
  readonly sequence: number;
  /** The beginning of the subject on which the messages arrive. */
  readonly inboxPrefix: string;
}

export class NatsMessageFeed implements MessageFeed {
  readonly #connection: NatsConnection;
  readonly #manager: JetStreamManager;
  readonly #place: FeedPlace;
  #consumer: string | undefined;
  #subscription: Subscription | undefined;
  #arrived: StreamMessage[] = [];
  /** What the requests may still bring. */
  #countLeft = 0;
  #bytesLeft = 0;
  /** Nothing came for as long as a request waits. */
  #isQuiet = false;
  #failure: CronosError | undefined;
  #wake: (() => void) | undefined;
  #isClosed = false;

  constructor(connection: NatsConnection, manager: JetStreamManager, place: FeedPlace) {
    this.#connection = connection;
    this.#manager = manager;
    this.#place = place;
  }

  async next(): Promise<readonly StreamMessage[]> {
    try {
      this.#consumer ??= await this.#makeConsumer();
      this.#ask();
    } catch (error) {
      throw this.#unavailable(isError(error) ? error.message : String(error), error);
    }
    this.#isQuiet = false;
    while (this.#arrived.length === 0 && !this.#isQuiet && !this.#isOver) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    const arrived = this.#arrived;
    if (arrived.length === 0 && this.#failure !== undefined) throw this.#failure;
    this.#arrived = [];
    return arrived;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#subscription?.unsubscribe();
    const { stream } = this.#place;
    // If this fails, the servers remove the idle consumer after FORGET_MS.
    if (this.#consumer !== undefined && !this.#connection.isClosed()) {
      this.#manager.consumers.delete(stream, this.#consumer).catch(() => undefined);
    }
    this.#wake?.();
  }

  get #isOver(): boolean {
    return this.#isClosed || this.#failure !== undefined;
  }

  async #makeConsumer(): Promise<string> {
    const { stream, sequence, inboxPrefix } = this.#place;
    const { name } = await this.#manager.consumers.add(stream, {
      ack_policy: AckPolicy.None,
      deliver_policy: DeliverPolicy.StartSequence,
      opt_start_seq: sequence,
      num_replicas: 1,
      mem_storage: true,
      inactive_threshold: FORGET_MS * nsPerMs,
    });
    this.#subscription = this.#connection.subscribe(createInbox(inboxPrefix), {
      callback: (error, message) => {
        if (error === null) this.#take(message);
        else this.#fail(error.message);
      },
    });
    return name;
  }

  /** Requests more, unless enough is on its way. */
  #ask(): void {
    if (this.#isOver) return;
    if (this.#countLeft > BATCH_COUNT / 2 && this.#bytesLeft > BATCH_BYTES / 2) return;
    const subject = `$JS.API.CONSUMER.MSG.NEXT.${this.#place.stream}.${this.#consumer}`;
    const request = { batch: BATCH_COUNT, max_bytes: BATCH_BYTES, expires: WAIT_MS * nsPerMs };
    this.#countLeft = BATCH_COUNT;
    this.#bytesLeft = BATCH_BYTES;
    const reply = this.#subscription?.getSubject() ?? "";
    this.#connection.publish(subject, JSON.stringify(request), { reply });
  }

  #take(message: Msg): void {
    const { headers, data, reply } = message;
    const code = headers?.code ?? 0;
    if (code === heartbeatCode) return;
    if (code > 0) {
      const text = headers?.description ?? "";
      const isQuiet = quietCodes.has(code);
      if (!isQuiet && !fullBatch.test(text)) return this.#fail(`${code} ${text}`);
      this.#countLeft = 0;
      if (isQuiet) this.#isQuiet = true;
      else this.#ask();
    } else {
      this.#countLeft--;
      this.#bytesLeft -= data.length;
      this.#arrived.push({
        sequence: sequenceOf(reply ?? ""),
        fence: Number(headers?.get(fenceHeader)) || 0,
        data: Buffer.from(data.buffer, data.byteOffset, data.byteLength),
      });
      // Those that wait here are bounded as well: a slow reader is not sent more.
      if (this.#arrived.length < BATCH_COUNT) this.#ask();
    }
    this.#wake?.();
  }

  #fail(problem: string): void {
    this.#failure ??= this.#unavailable(problem);
    this.#wake?.();
  }

  #unavailable(problem: string, cause?: unknown): CronosError {
    const { stream } = this.#place;
    return new CronosError("UNAVAILABLE", `Stream ${stream}: cannot be followed: ${problem}`, {
      cause,
      details: { stream },
    });
  }
}

/**
 * A message's place in the stream, out of the subject that it could be acknowledged on:
 * $JS.ACK.stream.consumer.deliveries.SEQUENCE.…, in newer servers with domain and account in front.
 */
function sequenceOf(subject: string): number {
  const parts = subject.split(".");
  return Number(parts[parts.length >= 11 ? 7 : 5]);
}
