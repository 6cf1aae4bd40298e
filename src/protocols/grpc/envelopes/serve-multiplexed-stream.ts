/**
 * Serves an exchange, which multiplexes a client's calls over one gRPC stream or plain socket.
 *
 *   open ──(the client ends its side, or shutdown)──▶ closing ──(no calls left)──▶ ended with OK
 *
 * A closing exchange refuses new calls. An exchange that ends with OK has sent the status of every
 * call that it started, so the client knows that its other calls did not run.
 */
import { Metadata, status } from "@grpc/grpc-js";
import type { ServerInterceptor } from "@grpc/grpc-js";
import { runOnNextLoopTick } from "../../../ports/machine-time.ts";
import { SMALL_MESSAGE_BYTES } from "../../message-allowance.ts";
import type { LargeRequest } from "../../message-allowance.ts";
import { servingProcessTokenHeader } from "../messages/direct-calls.ts";
import { toGrpcStatus } from "../messages/grpc-status.ts";
import type { LongLivedCallRegistry } from "../services/long-lived-call-registry.ts";
import { decodeMetadata, createEnvelope, EnvelopeReader, envelopeKinds } from "./envelope.ts";
import type { Envelope } from "./envelope.ts";
import { isSubscribeRpc, isTransactRpc, isUrgentRpc } from "./message-meter.ts";
import type { MessageMeter } from "./message-meter.ts";
import { EnvelopeOutbox } from "./outbox.ts";
import { runHandler } from "./run-handler.ts";
import type { RegisteredRpc } from "./run-handler.ts";
import { EnvelopedServerCall, createStatusEnvelope } from "./served-call.ts";
import type {
  InterceptedCall,
  OuterCall,
  ParentMultiplexedStream,
  SentStatus,
} from "./served-call.ts";
import { schedulerOf } from "../../../ports/scheduler.ts";
import type { SchedulerClock } from "../../../ports/scheduler.ts";
import type { Work } from "../../../ports/stall-detector.ts";

/** The number of calls in progress at which the server stops reading envelopes. */
export const MULTIPLEXED_CALLS_MAX = 100_000;
/** The size of unsent responses at which the server stops reading envelopes. */
const OUTBOX_BYTES_MAX = 4 * 1024 * 1024;
/** The number of envelopes to read before yielding to the event loop. */
const ENVELOPES_PER_TICK = 3_000;
/** An envelope counts once more for each so many bytes, as it may hold a batch of events. */
const BYTES_PER_COUNT = 256;
/** Reading also yields after this time, because a small call can be slow, like one that creates a group. */
const READ_MS_PER_TICK = 10;
/** A subscription joins its group only after the read, so its time is estimated. */
const SUBSCRIBE_MS = 0.3;
const dataServicePath = Buffer.from(".DataService/");

export interface MultiplexedStreamOptions {
  /** The available rpcs, keyed by path. */
  readonly rpcs: ReadonlyMap<string, RegisteredRpc>;
  readonly interceptors: readonly ServerInterceptor[];
  readonly live: LongLivedCallRegistry;
  readonly clock: SchedulerClock;
  readonly meter?: MessageMeter | undefined;
  /**
   * The token of this process on a sharded server, sent as the `servingProcessTokenHeader` header.
   */
  readonly token?: string | undefined;
}

export function serveMultiplexedStream(outer: OuterCall, options: MultiplexedStreamOptions): void {
  outer.start(new MultiplexedStream(outer, options));
}

class MultiplexedStream implements ParentMultiplexedStream {
  readonly outer: OuterCall;
  readonly outbox: EnvelopeOutbox;
  readonly peer: string;
  readonly #options: MultiplexedStreamOptions;
  readonly #calls = new Map<number, EnvelopedServerCall>();
  /** The latest large message of each call. It is counted until the call replies or ends. */
  readonly #large = new Map<number, LargeRequest>();
  /** The calls that must not wait behind a large message of another call. */
  readonly #urgent = new Set<number>();
  readonly #forget: () => void;
  readonly #work: Work;
  /** The message that is being read. */
  #reader: EnvelopeReader | undefined;
  /** The envelopes read since the last yield. Many messages can arrive in one tick. */
  #readCount = 0;
  /** The time that they took. */
  #readMs = 0;
  /** Whether reading is paused by backpressure. */
  #isPaused = false;
  #state: "open" | "closing" | "ended";

  constructor(outer: OuterCall, options: MultiplexedStreamOptions) {
    this.outer = outer;
    this.peer = outer.getPeer();
    this.#options = options;
    this.#work = {
      client: this.peer,
      origin: this.peer,
      describe: () => ({ operation: "reading calls", client: this.peer }),
    };
    this.outbox = new EnvelopeOutbox({
      write: (message, sent) => outer.sendMessage(message, sent),
      onEmpty: () => this.#endOrResume(),
      onUnsent: (bytes) => options.meter?.setUnread(bytes),
    });
    this.#state = options.live.draining ? "closing" : "open";
    this.#forget = options.live.add(() => {
      this.#state = "closing";
      this.outbox.add(createEnvelope(0, envelopeKinds.refused));
    });
  }

  onReceiveMetadata(): void {
    const headers = new Metadata();
    const { token } = this.#options;
    if (token !== undefined) headers.set(servingProcessTokenHeader, token);
    this.outer.sendMetadata(headers);
    this.outer.startRead();
  }

  onReceiveMessage(message: Buffer): void {
    this.#reader = new EnvelopeReader(message);
    this.#read();
  }

  onReceiveHalfClose(): void {
    if (this.#state === "open") this.#state = "closing";
    this.#endOrResume();
  }

  onCancel(): void {
    this.#state = "ended";
    this.#forget();
    for (const call of this.#calls.values()) call.cancel();
    for (const large of this.#large.values()) large.release();
  }

  onReplied(call: number): void {
    if (this.#large.size > 0) this.#releaseLarge(call);
  }

  onEnded(call: number): void {
    this.onReplied(call);
    if (this.#urgent.delete(call)) this.#updateMeter();
    this.#options.meter?.transactions.forget(call);
    this.#calls.delete(call);
    this.#endOrResume();
  }

  get #isFull(): boolean {
    return this.#calls.size >= MULTIPLEXED_CALLS_MAX || this.outbox.bytes >= OUTBOX_BYTES_MAX;
  }

  #endOrResume(): void {
    if (this.#state === "closing" && this.#calls.size === 0 && this.outbox.isEmpty) {
      this.#end({ code: status.OK, details: "OK" });
    } else if (this.#isPaused && !this.#isFull) {
      this.#isPaused = false;
      runOnNextLoopTick(() => this.#read());
    }
  }

  #read(): void {
    const { clock } = this.#options;
    let last = clock.monotonic();
    while (this.#readCount < ENVELOPES_PER_TICK && this.#readMs < READ_MS_PER_TICK) {
      if (this.#state === "ended") return;
      if (this.#isFull) return void (this.#isPaused = true);
      let next: Envelope | undefined;
      try {
        next = this.#reader?.next();
      } catch (error) {
        return this.#end(toGrpcStatus(error));
      }
      if (next === undefined) {
        this.#reader = undefined;
        this.#options.meter?.take()?.release();
        return this.outer.startRead();
      }
      this.#readCount += 1 + Math.floor(next.bytes.length / BYTES_PER_COUNT);
      if (next.bytes.length > SMALL_MESSAGE_BYTES) this.#keepLarge(next.call);
      else this.#options.meter?.transactions.observe(next);
      // Envelopes of unknown calls are ignored: the call may have ended while they were in flight.
      if (next.kind !== envelopeKinds.open) this.#calls.get(next.call)?.receive(next);
      else if (!this.#openInTurn(next)) return;
      const now = clock.monotonic();
      this.#readMs += now - last;
      last = now;
    }
    this.#readCount = this.#readMs = 0;
    return runOnNextLoopTick(() => this.#read());
  }

  #updateMeter(): void {
    const { meter } = this.#options;
    if (meter !== undefined) meter.mayPause = this.#urgent.size === 0;
  }

  #keepLarge(call: number): void {
    const { meter } = this.#options;
    const path = this.#calls.get(call)?.path;
    if (meter === undefined || path === undefined) return;
    const large = meter.take();
    if (large === undefined) return;
    if (isTransactRpc(path)) meter.transactions.keep(call, large.place);
    this.#releaseLarge(call);
    this.#large.set(call, large);
  }

  #releaseLarge(call: number): void {
    this.#large.get(call)?.release();
    this.#large.delete(call);
  }

  /**
   * Returns false if the call must wait for its turn at the thread. Reading then stops too, so that
   * the calls of a connection begin in order. The calls on events never wait by themselves.
   */
  #openInTurn(envelope: Envelope): boolean {
    const isUrgent = !envelope.bytes.subarray(0, 64).includes(dataServicePath);
    const turn = isUrgent ? undefined : schedulerOf(this.#options.clock).admit(this.#work);
    if (turn === undefined) this.#open(envelope);
    else void turn.then(() => this.#openAndRead(envelope));
    return turn === undefined;
  }

  #openAndRead(envelope: Envelope): void {
    if (this.#state === "ended") return;
    this.#open(envelope);
    this.#read();
  }

  #open({ call: id, bytes, metadata: lines }: Envelope): void {
    if (id <= 0 || this.#calls.has(id)) {
      const details = `A new call needs a number above 0 that is not in use, not ${id}`;
      return this.#end({ code: status.INVALID_ARGUMENT, details });
    }
    if (this.#state !== "open") return this.outbox.add(createEnvelope(id, envelopeKinds.refused));
    const path = bytes.toString("latin1", 0, 256);
    const method = this.#options.rpcs.get(path);
    if (method === undefined) {
      const details = `The server does not implement the method ${path}`;
      return this.outbox.add(createStatusEnvelope(id, { code: status.UNIMPLEMENTED, details }));
    }
    let metadata: Metadata;
    try {
      metadata = decodeMetadata(lines);
    } catch (error) {
      return this.outbox.add(createStatusEnvelope(id, toGrpcStatus(error)));
    }
    const served = new EnvelopedServerCall(id, this, { method, metadata });
    this.#calls.set(id, served);
    if (isUrgentRpc(method.path)) {
      this.#urgent.add(id);
      this.#updateMeter();
    }
    if (isSubscribeRpc(method.path)) this.#readMs += SUBSCRIBE_MS;
    let call: InterceptedCall = served;
    for (const intercept of this.#options.interceptors) call = intercept(method, call);
    return runHandler(call, method);
  }

  #end(sent: SentStatus): void {
    this.onCancel();
    this.outer.sendStatus(sent);
  }
}
