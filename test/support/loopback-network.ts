/**
 * Connects the real gRPC client code to the real handlers without sockets, so that tests can run in
 * simulated time and break connections on demand.
 */
import { EventEmitter } from "node:events";
import { Metadata, status } from "@grpc/grpc-js";
import type { ClientDuplexStream, ServerDuplexStream } from "@grpc/grpc-js";
import type { RpcClient } from "../../src/client/rpc-client.ts";
import type { EncodedEventsApi } from "../../src/engine/events/encoded-events.ts";
import { ackHandler } from "../../src/protocols/grpc/services/ack.ts";
import { encodeDelivery } from "../../src/protocols/grpc/messages/encode-delivery.ts";
import { LongLivedCallRegistry } from "../../src/protocols/grpc/services/long-lived-call-registry.ts";
import { messageCodecByName } from "../../src/protocols/grpc/messages/proto-file.ts";
import { StreamPacer } from "../../src/protocols/grpc/services/stream-pacer.ts";
import { subscribeHandler } from "../../src/protocols/grpc/services/subscribe.ts";

type Message = Parameters<typeof encodeDelivery>[0] | Buffer;

/** An in-memory network between clients and one server that can go up and down. */
export class LoopbackNetwork {
  #events: EncodedEventsApi | undefined;
  #live = new LongLivedCallRegistry();
  readonly #calls = new Set<Call>();

  /** Makes a server with the given backend reachable. */
  up(events: EncodedEventsApi): void {
    this.#events = events;
    this.#live = new LongLivedCallRegistry();
  }

  /** Simulates the exit of the server, which breaks all open calls. */
  down(): void {
    this.#events = undefined;
    for (const call of this.#calls) call.breakOff();
  }

  /**
   * Creates a client connection. `cut()` breaks it, and the next call reconnects. `end()` breaks it
   * permanently, as if the client had exited.
   */
  connect(): { readonly calls: RpcClient; cut(): void; end(): void } {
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
    const calls = { stream, failOver: () => {}, ownerOf: () => undefined } as unknown as RpcClient;
    return { calls, cut, end };
  }
}

/** Both ends of one call. Messages arrive in order, in a later tick of the event loop. */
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
    // An "error" event without a listener would throw.
    this.#clientEnd.on("error", () => {});
  }

  begin(events: EncodedEventsApi | undefined, live: LongLivedCallRegistry): void {
    if (events === undefined) {
      setImmediate(() => this.breakOff());
      return;
    }
    const server = this.#server();
    if (this.#name === "Ack") ackHandler(events, live, new StreamPacer())(server as never);
    else subscribeHandler(events, live, new StreamPacer())(server as never);
  }

  /** Reports a dropped connection to both ends. */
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
    const request = isRaw ? message : messageCodecByName("SubscribeRequest").deserialize(message);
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
    // A handler fails the call by emitting "error" on its stream.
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
