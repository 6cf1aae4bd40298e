/**
 * A consumer that acknowledges every delivery immediately. It uses one connection with a Subscribe
 * stream and an Ack stream. The deliveries of one network chunk are acknowledged in a single write.
 */
import type { ClientHttp2Stream } from "node:http2";
import type { CronosError } from "../../base/errors.ts";
import { ProtobufReader, encodeBytesField, encodeVarintField } from "../../base/protobuf.ts";
import { DeliveryMessageDecoder } from "./delivery-message-decoder.ts";
import { GrpcConnection, frameGrpcMessage } from "./grpc-connection.ts";
import type { Histogram } from "./histogram.ts";
import type { EventDeliveryCounter } from "./event-delivery-counter.ts";

const successTag = 1 << 3;

export interface SubscriberOptions {
  readonly address: string;
  readonly topic: string;
  readonly run: string;
  readonly credits: number;
  readonly tally: EventDeliveryCounter;
  /** The histogram of each event's delay from its due time to its receipt. */
  readonly lag: Histogram;
  /** Called if a stream fails before close(). */
  failed(failure: CronosError): void;
}

export class Subscriber {
  /** The number of events whose acknowledgement the server confirmed. `refused` counts the rest. */
  acknowledged = 0;
  refused = 0;
  /** The time of the last response to an acknowledgement, in Unix milliseconds. */
  lastAckAt = 0;
  readonly #options: SubscriberOptions;
  readonly #connection: GrpcConnection;
  readonly #reader: DeliveryMessageDecoder;
  readonly #acks: ClientHttp2Stream;
  readonly #deliveries: ClientHttp2Stream;
  /** The number of events in each acknowledgement that is in flight. */
  readonly #unanswered: number[] = [];
  #unansweredAt = 0;
  #outgoing: Buffer[] = [];
  #closed = false;

  private constructor(options: SubscriberOptions, connection: GrpcConnection) {
    this.#options = options;
    this.#connection = connection;
    this.#reader = new DeliveryMessageDecoder(options.run);
    const ended = (failure: CronosError | undefined): void => {
      if (!this.#closed && failure !== undefined) options.failed(failure);
    };
    this.#acks = connection.stream("/cronos_db.EventService/Ack", {
      message: (answer) => this.#answered(answer),
      ended,
    });
    this.#deliveries = connection.stream("/cronos_db.EventService/Subscribe", {
      message: (delivery) => this.#received(delivery),
      flushed: () => this.#flush(),
      ended,
    });
  }

  static async open(options: SubscriberOptions): Promise<Subscriber> {
    const subscriber = new Subscriber(options, await GrpcConnection.open(options.address));
    const request = [
      encodeBytesField(1, "bench"),
      encodeBytesField(2, options.topic),
      encodeVarintField(3, -1),
      encodeVarintField(5, options.credits),
    ];
    subscriber.#deliveries.write(frameGrpcMessage(Buffer.concat(request)));
    return subscriber;
  }

  close(): void {
    this.#closed = true;
    this.#connection.close();
  }

  #received(delivery: Buffer): void {
    const reader = this.#reader;
    const { tally, lag } = this.#options;
    this.#outgoing.push(reader.read(delivery));
    this.#unanswered.push(reader.count);
    const now = Date.now();
    for (let i = 0; i < reader.count; i++) {
      const late = now - (reader.dues[i] as number);
      tally.markReceived(reader.numbers[i] as number, late < 0);
      lag.record(late);
    }
  }

  #flush(): void {
    if (this.#outgoing.length === 0) return;
    this.#acks.write(Buffer.concat(this.#outgoing));
    this.#outgoing = [];
  }

  #answered(answer: Buffer): void {
    const events = this.#unanswered[this.#unansweredAt++] ?? 0;
    if (this.#unansweredAt > 4096) {
      this.#unanswered.splice(0, this.#unansweredAt);
      this.#unansweredAt = 0;
    }
    const reader = new ProtobufReader(answer);
    const taken = reader.tag() === successTag && reader.bool();
    if (taken) this.acknowledged += events;
    else this.refused += events;
    this.lastAckAt = Date.now();
  }
}
