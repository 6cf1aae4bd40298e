/**
 * Our gRPC client and server connected without sockets, for tests in simulated time: the real code
 * of both ends, and connections that break on request.
 */
import { EventEmitter } from "node:events";
import { Metadata, status } from "@grpc/grpc-js";
import type { ClientDuplexStream, ServerDuplexStream } from "@grpc/grpc-js";
import type { RemoteCalls } from "../../src/client/remote-calls.ts";
import type { EncodedEventsApi } from "../../src/engine/events/encoded-events.ts";
import { ackHandler } from "../../src/protocols/grpc/services/ack.ts";
import { encodeDelivery } from "../../src/protocols/grpc/messages/encode-delivery.ts";
import { LiveCalls } from "../../src/protocols/grpc/services/live-calls.ts";
import { messageDefinition } from "../../src/protocols/grpc/messages/proto-file.ts";
import { subscribeHandler } from "../../src/protocols/grpc/services/subscribe.ts";

type Message = Parameters<typeof encodeDelivery>[0] | Buffer;

/** The server, as far as it can be reached. */
export class LoopbackNetwork {
  #events: EncodedEventsApi | undefined;
  #live = new LiveCalls();
  readonly #calls = new Set<Call>();

  /** A server is there from now on. */
  up(events: EncodedEventsApi): void {
    this.#events = events;
    this.#live = new LiveCalls();
  }

  /** The server's process ended. */
  down(): void {
    this.#events = undefined;
    for (const call of this.#calls) call.breakOff();
  }

  /**
   * A connection of one client; `cut()` breaks it, and the next call makes it anew. After `end()`
   * there is none any more: the client's process is gone.
   */
  connect(): { readonly calls: RemoteCalls; cut(): void; end(): void } {
    const own = new Set<Call>();
    let hasEnded = false;
    const stream = (_service: string, name: string): ClientDuplexStream<Buffer, Buffer> => {
      const call = new Call(name);
      own.add(call);
      this.#calls.add(call);
      call.onEnd = () => {
        own.delete(call);
        this.#calls.delete(call);
      };
      call.begin(hasEnded ? undefined : this.#events, this.#live);
      return call.client;
    };
    const cut = (): void => own.forEach((call) => call.breakOff());
    const end = (): void => {
      hasEnded = true;
      cut();
    };
    const calls = { stream, leave: () => {}, ownerOf: () => undefined } as unknown as RemoteCalls;
    return { calls, cut, end };
  }
}

/** One call: two ends, and messages that arrive in a later turn, in their order. */
class Call {
  readonly client: ClientDuplexStream<Buffer, Buffer>;
  onEnd: () => void = () => {};
  readonly #name: string;
  readonly #clientEnd = new EventEmitter();
  readonly #serverEnd = new EventEmitter();
  #isOver = false;

  constructor(name: string) {
    this.#name = name;
    this.client = Object.assign(this.#clientEnd, {
      write: (message: Buffer) => this.#later(() => this.#toServer(message)),
      end: () => this.#later(() => this.#serverEnd.emit("end")),
      cancel: () => this.#later(() => this.#cancelled()),
    }) as unknown as ClientDuplexStream<Buffer, Buffer>;
    // Without a listener an error would be thrown.
    this.#clientEnd.on("error", () => {});
  }

  begin(events: EncodedEventsApi | undefined, live: LiveCalls): void {
    if (events === undefined) {
      setImmediate(() => this.breakOff());
      return;
    }
    const server = this.#server();
    if (this.#name === "Ack") ackHandler(events, live)(server as never);
    else subscribeHandler(events, live)(server as never);
  }

  /** The connection is gone: both ends learn of it. */
  breakOff(): void {
    if (this.#isOver) return;
    this.#cancelled();
    const failure = { code: status.UNAVAILABLE, details: "Connection dropped" };
    const error = Object.assign(new Error(failure.details), failure, { metadata: new Metadata() });
    this.#clientEnd.emit("error", error);
    this.#clientEnd.emit("close");
  }

  #cancelled(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.onEnd();
    this.#serverEnd.emit("cancelled");
    this.#serverEnd.emit("close");
  }

  #toServer(message: Buffer): void {
    if (this.#isOver) return;
    const isRaw = this.#name === "Ack";
    const request = isRaw ? message : messageDefinition("SubscribeRequest").deserialize(message);
    this.#serverEnd.emit("data", request);
  }

  #server(): ServerDuplexStream<unknown, Message> {
    const toClient = (event: string, value?: unknown): void => {
      this.#later(() => {
        if (!this.#isOver) this.#clientEnd.emit(event, value);
      });
    };
    const end = Object.assign(this.#serverEnd, {
      cancelled: false,
      writableEnded: false,
      isPaused: () => false,
      pause: () => {},
      resume: () => {},
      sendMetadata: (metadata: Metadata) => toClient("metadata", metadata),
      write: (message: Message, sent?: () => void) => {
        toClient("data", Buffer.isBuffer(message) ? message : encodeDelivery(message));
        if (sent !== undefined) this.#later(sent);
      },
      end: () => toClient("end"),
    });
    // The server fails a call by an error of its end.
    end.on("error", (failure: object) => {
      this.#later(() => {
        if (this.#isOver) return;
        this.#cancelled();
        const error = new Error("Call failed");
        const metadata = new Metadata();
        this.#clientEnd.emit("error", Object.assign(error, { metadata }, failure));
      });
    });
    return end as unknown as ServerDuplexStream<unknown, Message>;
  }

  #later(run: () => void): void {
    setImmediate(run);
  }
}
