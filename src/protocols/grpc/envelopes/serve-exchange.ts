/**
 * Serves EnvelopeService.Exchange, which multiplexes a client's calls over one stream.
 *
 *   open ──(the client ends its side, or shutdown)──▶ closing ──(no calls left)──▶ ended with OK
 *
 * A closing exchange refuses new calls. An exchange that ends with OK has sent the status of every
 * call that it started, so the client knows that its other calls did not run.
 */
import { Metadata, status } from "@grpc/grpc-js";
import type { ServerInterceptor } from "@grpc/grpc-js";
import { nextTurn } from "../../../ports/machine-time.ts";
import { processMetadata } from "../messages/direct-calls.ts";
import { statusOf } from "../messages/grpc-status.ts";
import type { LiveCalls } from "../services/live-calls.ts";
import { decodeMetadata, envelope, EnvelopeReader, kinds } from "./envelope.ts";
import type { Envelope } from "./envelope.ts";
import { Outbox } from "./outbox.ts";
import { runHandler } from "./run-handler.ts";
import type { Rpc } from "./run-handler.ts";
import { ServedCall, statusEnvelope } from "./served-call.ts";
import type { Carrier, InnerCall, SentStatus } from "./served-call.ts";

/** The number of calls in progress at which the server stops reading envelopes. */
export const CALLS_MAX = 100_000;
/** The size of unsent responses at which the server stops reading envelopes. */
const OUTBOX_BYTES_MAX = 4 * 1024 * 1024;
/** The number of envelopes to read before yielding to the event loop. */
const ENVELOPES_PER_TURN = 3_000;

export interface ExchangeOptions {
  /** The available rpcs, keyed by path. */
  readonly rpcs: ReadonlyMap<string, Rpc>;
  readonly interceptors: readonly ServerInterceptor[];
  readonly live: LiveCalls;
  /** The token of this process on a sharded server, sent as the `processMetadata` header. */
  readonly token?: string | undefined;
}

/** Serves an exchange. `outer` is the Exchange call itself, with its messages as raw bytes. */
export function serveExchange(outer: InnerCall, options: ExchangeOptions): void {
  outer.start(new Exchange(outer, options));
}

class Exchange implements Carrier {
  readonly outer: InnerCall;
  readonly outbox: Outbox;
  readonly peer: string;
  readonly #options: ExchangeOptions;
  readonly #calls = new Map<number, ServedCall>();
  readonly #forget: () => void;
  /** The message that is being read. */
  #reader: EnvelopeReader | undefined;
  /** Whether reading is paused by backpressure. */
  #isHeld = false;
  #state: "open" | "closing" | "ended";

  constructor(outer: InnerCall, options: ExchangeOptions) {
    this.outer = outer;
    this.peer = outer.getPeer();
    this.#options = options;
    this.outbox = new Outbox({
      write: (message, sent) => outer.sendMessage(message, sent),
      onEmpty: () => this.#goOn(),
    });
    this.#state = options.live.draining ? "closing" : "open";
    this.#forget = options.live.add(() => {
      this.#state = "closing";
      this.outbox.add(envelope(0, kinds.refused));
    });
  }

  onReceiveMetadata(): void {
    const headers = new Metadata();
    const { token } = this.#options;
    if (token !== undefined) headers.set(processMetadata, token);
    this.outer.sendMetadata(headers);
    this.outer.startRead();
  }

  onReceiveMessage(message: Buffer): void {
    this.#reader = new EnvelopeReader(message);
    this.#read();
  }

  onReceiveHalfClose(): void {
    if (this.#state === "open") this.#state = "closing";
    this.#goOn();
  }

  onCancel(): void {
    this.#state = "ended";
    this.#forget();
    for (const call of this.#calls.values()) call.cancel();
  }

  onEnded(call: number): void {
    this.#calls.delete(call);
    this.#goOn();
  }

  get #isFull(): boolean {
    return this.#calls.size >= CALLS_MAX || this.outbox.bytes >= OUTBOX_BYTES_MAX;
  }

  #goOn(): void {
    if (this.#state === "closing" && this.#calls.size === 0 && this.outbox.isEmpty) {
      this.#end({ code: status.OK, details: "OK" });
    } else if (this.#isHeld && !this.#isFull) {
      this.#isHeld = false;
      nextTurn(() => this.#read());
    }
  }

  #read(): void {
    for (let count = 0; count < ENVELOPES_PER_TURN; count++) {
      if (this.#state === "ended") return;
      if (this.#isFull) return void (this.#isHeld = true);
      let next: Envelope | undefined;
      try {
        next = this.#reader?.next();
      } catch (error) {
        return this.#end(statusOf(error));
      }
      if (next === undefined) {
        this.#reader = undefined;
        return this.outer.startRead();
      }
      // Envelopes of unknown calls are ignored: the call may have ended while they were in flight.
      if (next.kind === kinds.open) this.#open(next);
      else this.#calls.get(next.call)?.receive(next);
    }
    return nextTurn(() => this.#read());
  }

  #open({ call: id, bytes, metadata: lines }: Envelope): void {
    if (id <= 0 || this.#calls.has(id)) {
      const details = `A new call needs a number above 0 that is not in use, not ${id}`;
      return this.#end({ code: status.INVALID_ARGUMENT, details });
    }
    if (this.#state !== "open") return this.outbox.add(envelope(id, kinds.refused));
    const path = bytes.toString("latin1", 0, 256);
    const method = this.#options.rpcs.get(path);
    if (method === undefined) {
      const details = `The server does not implement the method ${path}`;
      return this.outbox.add(statusEnvelope(id, { code: status.UNIMPLEMENTED, details }));
    }
    let metadata: Metadata;
    try {
      metadata = decodeMetadata(lines);
    } catch (error) {
      return this.outbox.add(statusEnvelope(id, statusOf(error)));
    }
    const served = new ServedCall(id, this, { method, metadata });
    this.#calls.set(id, served);
    let call: InnerCall = served;
    for (const intercept of this.#options.interceptors) call = intercept(method, call);
    return runHandler(call, method);
  }

  #end(sent: SentStatus): void {
    this.onCancel();
    this.outer.sendStatus(sent);
  }
}
