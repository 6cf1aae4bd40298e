/**
 * Implements ShardStream on a real JetStream cluster.
 *
 * Writes go to the stream's leader. Any replica can serve a read, and returns raw bytes. Reading
 * from the leader is slower because it uses JSON, and times out during an election.
 */
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import type { JetStreamClient, JetStreamManager, StoredMsg } from "@nats-io/jetstream";
import { headers } from "@nats-io/transport-node";
import type { NatsConnection } from "@nats-io/transport-node";
import { isError } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { inboxPrefixOf } from "./cluster-name.ts";
import type { ClusterNameOptions } from "./cluster-name.ts";
import { ensureStream, isStreamMissing, missingStreamsMessage } from "./ensure-stream.ts";
import type { EnsureStreamDependencies } from "./ensure-stream.ts";
import { NatsMessageFeed } from "./nats-message-feed.ts";
import { fenceSequenceHeaderName } from "./nats-message.ts";
import { publishOutcomeOfError } from "./publish-outcome.ts";
import { NATS_REQUEST_TIMEOUT_MS } from "./shard-stream.ts";
import type {
  MessageFeed,
  PublishOutcome,
  ShardStream,
  StreamMessage,
  StreamState,
} from "./shard-stream.ts";
import { streamNameOf, logSubjectOf } from "./stream-config.ts";
import type { ShardStreamSettings } from "./stream-config.ts";

/** The bytes reserved in each message for NATS's headers and ours. */
const headerBytesMax = 256;

/**
 * The publish timeout, as a multiple of the request timeout. It is longer because a publish waits
 * for replication.
 */
const PUBLISH_TIMEOUTS = 2;

/**
 * The largest message that we send, even if max_payload is higher. The servers drop any connection
 * with 64 MB pending, which a few larger messages would reach, and those messages are then lost.
 */
const PAYLOAD_BYTES_MAX = 8 * 1024 * 1024;

export interface NatsStreamOptions
  extends ShardStreamSettings, Pick<EnsureStreamDependencies, "warn"> {
  /** The request timeout. Default: NATS_REQUEST_TIMEOUT_MS. */
  readonly timeoutMs?: number | undefined;
}

interface OpenedStream extends ClusterNameOptions, Pick<EnsureStreamDependencies, "warn"> {
  readonly shard: string;
  readonly dataBytesMax: number;
  readonly madeAt: string;
  readonly timeoutMs: number;
}

export class NatsShardStream implements ShardStream {
  readonly name: string;
  readonly dataBytesMax: number;
  /** The creation time, which distinguishes the stream from a deleted one with the same name. */
  readonly madeAt: string;
  readonly #subject: string;
  readonly #inboxPrefix: string;
  readonly #connection: NatsConnection;
  readonly #publisher: JetStreamClient;
  readonly #manager: JetStreamManager;
  readonly #publishMsMax: number;
  readonly #warn: EnsureStreamDependencies["warn"];
  #wasMissing = false;

  private constructor(
    connection: NatsConnection,
    manager: JetStreamManager,
    location: OpenedStream,
  ) {
    this.name = streamNameOf(location.shard, location);
    this.dataBytesMax = location.dataBytesMax;
    this.madeAt = location.madeAt;
    this.#subject = logSubjectOf(location.shard, location);
    this.#inboxPrefix = inboxPrefixOf(location);
    this.#connection = connection;
    this.#publisher = jetstream(connection);
    this.#manager = manager;
    this.#publishMsMax = PUBLISH_TIMEOUTS * location.timeoutMs;
    this.#warn = location.warn;
  }

  /**
   * Opens the stream, creating it if needed. Throws INVALID_ARGUMENT if its settings are
   * incompatible.
   */
  static async open(
    connection: NatsConnection,
    options: NatsStreamOptions,
  ): Promise<NatsShardStream> {
    const payloadBytesMax = connection.info?.max_payload;
    if (payloadBytesMax === undefined) {
      throw new CronosError("UNAVAILABLE", "Cannot open a stream: NATS is not connected");
    }
    const { shard, clusterName, warn, timeoutMs = NATS_REQUEST_TIMEOUT_MS } = options;
    const managerOf = (timeout: number): Promise<JetStreamManager> => {
      return jetstreamManager(connection, { timeout, checkAPI: false });
    };
    const streams = async (timeout: number) => (await managerOf(timeout)).streams;
    const madeAt = await ensureStream({ clock: new RealClock(), streams, warn }, options);
    const manager = await managerOf(timeoutMs);
    const dataBytesMax = Math.min(payloadBytesMax, PAYLOAD_BYTES_MAX) - headerBytesMax;
    const opened = { shard, clusterName, dataBytesMax, madeAt, timeoutMs, warn };
    return new NatsShardStream(connection, manager, opened);
  }

  isClosed(): boolean {
    return this.#connection.isClosed();
  }

  async publish(sequence: number, fence: number, data: Uint8Array): Promise<PublishOutcome> {
    const ours = headers();
    if (fence > 0) ours.set(fenceSequenceHeaderName, String(fence));
    try {
      const expect = { lastSequence: sequence - 1 };
      const options = { headers: ours, expect, timeout: this.#publishMsMax };
      const ack = await this.#publisher.publish(this.#subject, data, options);
      if (ack.seq === sequence && ack.stream === this.name) return { kind: "stored" };
      const problem = `acknowledged as sequence ${ack.seq} of stream ${ack.stream}`;
      return { kind: "unknown", cause: new Error(`Message for ${sequence} was ${problem}`) };
    } catch (error) {
      return publishOutcomeOfError(this.name, error);
    }
  }

  async get(sequence: number, from: "any" | "leader"): Promise<StreamMessage | null> {
    return this.#request(`read sequence ${sequence}`, async () => {
      const source = from === "any" ? this.#manager.direct : this.#manager.streams;
      const message = await source.getMessage(this.name, { seq: sequence });
      return message === null ? null : streamMessage(message);
    });
  }

  follow(sequence: number): MessageFeed {
    const location = { stream: this.name, sequence, inboxPrefix: this.#inboxPrefix };
    return new NatsMessageFeed(this.#connection, this.#manager, location);
  }

  async state(): Promise<StreamState> {
    return this.#request("read its state", async () => {
      const { state } = await this.#manager.streams.info(this.name);
      return {
        firstSequence: state.messages === 0 ? state.last_seq + 1 : state.first_seq,
        lastSequence: state.last_seq,
        bytes: state.bytes,
      };
    });
  }

  async purgeBefore(sequence: number): Promise<void> {
    await this.#request(`purge before ${sequence}`, () =>
      this.#manager.streams.purge(this.name, { seq: sequence }),
    );
  }

  async #request<T>(what: string, request: () => Promise<T>): Promise<T> {
    try {
      return await request();
    } catch (error) {
      // Warn once if the stream no longer exists. Callers would not report it, because they take
      // UNAVAILABLE for a NATS election and retry silently.
      if (isStreamMissing(error) && !this.#wasMissing) {
        this.#wasMissing = true;
        this.#warn?.(missingStreamsMessage([this.name]));
      }
      const text = isError(error) ? error.message : String(error);
      throw new CronosError("UNAVAILABLE", `Stream ${this.name}: cannot ${what}: ${text}`, {
        cause: error,
        details: { stream: this.name },
      });
    }
  }
}

function streamMessage({ seq, header, data }: StoredMsg): StreamMessage {
  return {
    sequence: seq,
    fence: Number(header.get(fenceSequenceHeaderName)) || 0,
    data: Buffer.from(data.buffer, data.byteOffset, data.byteLength),
  };
}
