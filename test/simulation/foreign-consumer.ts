/**
 * Simulates a minimal third-party gRPC consumer. It buffers all deliveries, handles a few at a
 * time, and acks or nacks each. A handler that exceeds the ack timeout is abandoned.
 */
import { AckStream } from "../../src/client/remote-acks.ts";
import type { AckMessage } from "../../src/client/remote-acks.ts";
import { decodeSingleDelivery } from "../../src/client/decode-delivery.ts";
import type { SingleEventDelivery } from "../../src/client/decode-delivery.ts";
import type { RpcClient } from "../../src/client/rpc-client.ts";
import type { EventDelivery } from "../../src/engine/events/events-api.ts";
import type { Clock } from "../../src/ports/clock.ts";
import { messageCodecByName } from "../../src/protocols/grpc/messages/proto-file.ts";

type Handler = (event: Pick<EventDelivery, "id" | "attempt" | "signal">) => Promise<void>;

interface Options {
  readonly calls: RpcClient;
  readonly clock: Clock;
  readonly concurrency: number;
  /** The buffer size to request, or 0 to leave it unspecified. */
  readonly credits: number;
  readonly topic: string;
  readonly group: string;
}

const RECONNECT_MS = 300;

export class ThirdPartyConsumer {
  readonly #options: Options;
  readonly #handler: Handler;
  readonly #acks: AckStream;
  #stream: ReturnType<RpcClient["stream"]> | undefined;
  readonly #waiting: SingleEventDelivery[] = [];
  #running = 0;
  #isClosing = false;
  #onIdle: () => void = () => {};

  constructor(options: Options, handler: Handler) {
    this.#options = options;
    this.#handler = handler;
    this.#acks = new AckStream(options.calls);
    this.#connect();
  }

  /** Stops accepting deliveries and resolves when the running handlers have finished. */
  async close(): Promise<void> {
    this.#isClosing = true;
    this.#waiting.length = 0;
    if (this.#running > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
    this.#stream?.cancel();
  }

  #connect(): void {
    if (this.#isClosing) return;
    const { calls, credits, topic, group } = this.#options;
    const stream = calls.stream("EventService", "Subscribe");
    this.#stream = stream;
    stream.on("data", (message: Buffer) => {
      const delivery = decodeSingleDelivery(message);
      if (delivery?.event === undefined || this.#isClosing) return;
      this.#waiting.push(delivery);
      this.#work();
    });
    stream.on("error", () => {
      // The buffered deliveries of the broken connection are no longer valid.
      this.#waiting.length = 0;
      this.#options.clock.after(RECONNECT_MS, () => this.#connect());
    });
    const request = {
      topic,
      consumer_group: group,
      partition_id: -1,
      max_buffer_size: credits,
      max_batch_size: 1,
    };
    stream.write(messageCodecByName("SubscribeRequest").serialize(request));
  }

  #work(): void {
    while (this.#running < this.#options.concurrency) {
      const delivery = this.#waiting.shift();
      if (delivery === undefined) return;
      void this.#handle(delivery);
    }
  }

  async #handle({ deliveryId, attempt, ackTimeoutMs, event }: SingleEventDelivery): Promise<void> {
    this.#running++;
    const patience = new AbortController();
    const expired = new Promise<void>((resolve) => {
      this.#options.clock.after(ackTimeoutMs, () => {
        patience.abort();
        resolve();
      });
    });
    try {
      await Promise.race([
        expired,
        this.#handler({ id: event.id, attempt, signal: patience.signal }),
      ]);
      if (!patience.signal.aborted) this.#say(deliveryId, { isAck: true });
    } catch (error) {
      this.#say(deliveryId, { isAck: false, error: String(error) });
    }
    this.#running--;
    if (this.#running === 0) this.#onIdle();
    this.#work();
  }

  #say(deliveryId: string, message: AckMessage): void {
    void this.#acks.send(deliveryId, message).catch(() => {});
  }
}
