/**
 * Reads a stream in bulk through a dedicated consumer, at 16,000 messages a second compared with
 * 2,000 for single requests. The consumer has one in-memory replica and uses no acknowledgements.
 * If its server stops, the feed fails and the caller opens a new one.
 *
 * The next batch is requested when half of the current one has arrived, because the servers may end
 * a batch at its byte limit without notice.
 *
 * This works on nats-server 2.9 and newer, whereas batched direct gets need 2.11.
 */
import { AckPolicy, DeliverPolicy } from "@nats-io/jetstream";
import type { JetStreamManager } from "@nats-io/jetstream";
import { createInbox } from "@nats-io/transport-node";
import type { Msg, NatsConnection, Subscription } from "@nats-io/transport-node";
import { isError } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";
import { fenceSequenceHeaderName } from "./nats-message.ts";
import type { MessageFeed, StreamMessage } from "./shard-stream.ts";

/** The limits of one batch request. A single message can be as large as 8 MB. */
const BATCH_COUNT = 512;
const BATCH_BYTES = 16 * 1024 * 1024;
/** How long a request waits for messages. */
const WAIT_MS = 2_000;
/** The servers delete a consumer that has been idle for this long. */
const INACTIVE_THRESHOLD_MS = 30_000;

const nsPerMs = 1_000_000;
/** The status code of a heartbeat, which only confirms that the request is still pending. */
const heartbeatCode = 100;
/** The status codes which mean that no message arrived before the request expired. */
const requestExpiredCodes: ReadonlySet<number> = new Set([404, 408]);
/** Matches the status texts which mean that a batch is complete or has reached its byte limit. */
const fullBatch = /maxbytes|batch completed/i;

interface FeedOptions {
  readonly stream: string;
  readonly sequence: number;
  /** The beginning of the subject on which the messages arrive. */
  readonly inboxPrefix: string;
}

export class NatsMessageFeed implements MessageFeed {
  readonly #connection: NatsConnection;
  readonly #manager: JetStreamManager;
  readonly #options: FeedOptions;
  #consumer: string | undefined;
  #subscription: Subscription | undefined;
  #arrived: StreamMessage[] = [];
  /** The number of messages that the current request may still deliver. */
  #countLeft = 0;
  #bytesLeft = 0;
  /** Whether a request has expired while waiting for messages. */
  #hasRequestExpired = false;
  #failure: CronosError | undefined;
  #wake: (() => void) | undefined;
  #isClosed = false;

  constructor(connection: NatsConnection, manager: JetStreamManager, options: FeedOptions) {
    this.#connection = connection;
    this.#manager = manager;
    this.#options = options;
  }

  async next(): Promise<readonly StreamMessage[]> {
    try {
      this.#consumer ??= await this.#makeConsumer();
      this.#requestBatch();
    } catch (error) {
      throw this.#unavailable(isError(error) ? error.message : String(error), error);
    }
    this.#hasRequestExpired = false;
    while (this.#arrived.length === 0 && !this.#hasRequestExpired && !this.#isOver) {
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
    const { stream } = this.#options;
    // If this fails, the servers remove the idle consumer after INACTIVE_THRESHOLD_MS.
    if (this.#consumer !== undefined && !this.#connection.isClosed()) {
      this.#manager.consumers.delete(stream, this.#consumer).catch(() => undefined);
    }
    this.#wake?.();
  }

  get #isOver(): boolean {
    return this.#isClosed || this.#failure !== undefined;
  }

  async #makeConsumer(): Promise<string> {
    const { stream, sequence, inboxPrefix } = this.#options;
    const { name } = await this.#manager.consumers.add(stream, {
      ack_policy: AckPolicy.None,
      deliver_policy: DeliverPolicy.StartSequence,
      opt_start_seq: sequence,
      num_replicas: 1,
      mem_storage: true,
      inactive_threshold: INACTIVE_THRESHOLD_MS * nsPerMs,
    });
    this.#subscription = this.#connection.subscribe(createInbox(inboxPrefix), {
      callback: (error, message) => {
        if (error === null) this.#receive(message);
        else this.#fail(error.message);
      },
    });
    return name;
  }

  /** Requests another batch, unless more than half of the current one is still outstanding. */
  #requestBatch(): void {
    if (this.#isOver) return;
    if (this.#countLeft > BATCH_COUNT / 2 && this.#bytesLeft > BATCH_BYTES / 2) return;
    const subject = `$JS.API.CONSUMER.MSG.NEXT.${this.#options.stream}.${this.#consumer}`;
    const request = { batch: BATCH_COUNT, max_bytes: BATCH_BYTES, expires: WAIT_MS * nsPerMs };
    this.#countLeft = BATCH_COUNT;
    this.#bytesLeft = BATCH_BYTES;
    const reply = this.#subscription?.getSubject() ?? "";
    this.#connection.publish(subject, JSON.stringify(request), { reply });
  }

  #receive(message: Msg): void {
    const { headers, data, reply } = message;
    const code = headers?.code ?? 0;
    if (code === heartbeatCode) return;
    if (code > 0) {
      const text = headers?.description ?? "";
      const isQuiet = requestExpiredCodes.has(code);
      if (!isQuiet && !fullBatch.test(text)) return this.#fail(`${code} ${text}`);
      this.#countLeft = 0;
      if (isQuiet) this.#hasRequestExpired = true;
      else this.#requestBatch();
    } else {
      this.#countLeft--;
      this.#bytesLeft -= data.length;
      this.#arrived.push({
        sequence: sequenceOf(reply ?? ""),
        fence: Number(headers?.get(fenceSequenceHeaderName)) || 0,
        data: Buffer.from(data.buffer, data.byteOffset, data.byteLength),
      });
      // Apply backpressure: stop requesting while a slow reader has a full batch buffered.
      if (this.#arrived.length < BATCH_COUNT) this.#requestBatch();
    }
    this.#wake?.();
  }

  #fail(problem: string): void {
    this.#failure ??= this.#unavailable(problem);
    this.#wake?.();
  }

  #unavailable(problem: string, cause?: unknown): CronosError {
    const { stream } = this.#options;
    return new CronosError("UNAVAILABLE", `Stream ${stream}: cannot be followed: ${problem}`, {
      cause,
      details: { stream },
    });
  }
}

/**
 * Extracts the stream sequence from a message's acknowledgement subject,
 * $JS.ACK.stream.consumer.deliveries.SEQUENCE.… Newer servers insert a domain and an account first.
 */
function sequenceOf(subject: string): number {
  const parts = subject.split(".");
  return Number(parts[parts.length >= 11 ? 7 : 5]);
}
