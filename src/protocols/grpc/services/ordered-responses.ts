/**
 * Serves a pipelined bidirectional stream. Responses are sent in request order, although requests
 * may complete in any order, and the work in flight is limited.
 *
 *   open ──(too much in flight)──▶ paused ──(half of it completed)──▶ open
 *   open ──(many requests in one turn)──▶ paused ──(next turn)──▶ open
 *   any ──(client closes its side, or shutdown)──▶ ending ──(all responses sent)──▶ ended
 *   any ──(client cancels)──▶ cancelled: responses are dropped
 *
 * A paused stream reads no requests, so the transport's flow control holds the client back.
 */
import { status } from "@grpc/grpc-js";
import type { ServerDuplexStream } from "@grpc/grpc-js";
import { runOnNextLoopTick } from "../../../ports/machine-time.ts";
import { bindToCurrentTrace } from "../../../ports/tracing.ts";
import { failCall } from "./long-lived-call-registry.ts";
import type { CallFailure, LongLivedCallRegistry } from "./long-lived-call-registry.ts";
import { StreamPacer } from "./stream-pacer.ts";
import type { PacedStream } from "./stream-pacer.ts";

/** Requests are stored together, so a burst of thousands would delay due events. */
const REQUESTS_PER_TURN_MAX = 512;

export interface OrderedResponseOptions {
  readonly live: LongLivedCallRegistry;
  /** It is set if the stream shares the time of a turn with others. */
  readonly pacer?: StreamPacer;
  /** Reading pauses when this many requests, or `bytesMax` bytes of requests, are in flight. */
  readonly requestsMax: number;
  readonly bytesMax: number;
  /** Computes the response to a request. It must not reject. */
  serve(request: Buffer): Promise<Buffer>;
  /** Packs responses that are ready at the same time into one or more messages. */
  messages(answers: readonly Buffer[]): readonly Buffer[];
}

interface Slot {
  readonly bytes: number;
  answer: Buffer | undefined;
  next: Slot | undefined;
}

/** Reads requests from `call` until the client ends the stream, and responds to them in order. */
export function respondInOrder(
  call: ServerDuplexStream<Buffer, Buffer>,
  options: OrderedResponseOptions,
): void {
  const answers = new OrderedResponseWriter(call, options);
  call.on(
    "data",
    bindToCurrentTrace((request: Buffer) => answers.serve(request)),
  );
  call.on("end", () => answers.end());
  const forget = options.live.add((reason) => {
    call.removeAllListeners("data");
    answers.end({ code: status.UNAVAILABLE, details: reason });
  });
  call.once("close", forget);
}

class OrderedResponseWriter {
  readonly #call: ServerDuplexStream<Buffer, Buffer>;
  readonly #options: OrderedResponseOptions;
  readonly #pacer: StreamPacer;
  readonly #paced: PacedStream = {
    requestsMax: REQUESTS_PER_TURN_MAX,
    resume: () => {
      this.#isTurnOver = false;
      this.#resume();
    },
  };
  /** The head of the linked list of requests whose responses have not been written. */
  #oldest: Slot | undefined;
  #newest: Slot | undefined;
  /**
   * The number of requests whose responses are unsent. `#bytes` counts only unfinished requests.
   */
  #requests = 0;
  #bytes = 0;
  #isFull = false;
  #isTurnOver = false;
  #ending = false;
  #failure: CallFailure | undefined;
  #willWrite = false;

  constructor(call: ServerDuplexStream<Buffer, Buffer>, options: OrderedResponseOptions) {
    this.#call = call;
    this.#options = options;
    this.#pacer = options.pacer ?? new StreamPacer();
  }

  serve(request: Buffer): void {
    const slot: Slot = { bytes: request.length, answer: undefined, next: undefined };
    if (this.#newest === undefined) this.#oldest = slot;
    else this.#newest.next = slot;
    this.#newest = slot;
    this.#requests++;
    this.#bytes += slot.bytes;
    const { requestsMax, bytesMax } = this.#options;
    this.#isFull ||= this.#requests >= requestsMax || this.#bytes >= bytesMax;
    if (!this.#pacer.count(this.#paced)) this.#isTurnOver = true;
    if (!this.#mayRead) this.#call.pause();
    void this.#options.serve(request).then((answer) => this.#answered(slot, answer));
  }

  /** Ends the call once all responses have been sent, with `failure` as its status if given. */
  end(failure?: CallFailure): void {
    this.#ending = true;
    this.#failure = failure;
    if (this.#requests === 0) this.#finish();
  }

  get #mayRead(): boolean {
    return !this.#isFull && !this.#isTurnOver;
  }

  #resume(): void {
    if (this.#mayRead && this.#call.isPaused()) this.#call.resume();
  }

  #finish(): void {
    if (this.#failure === undefined) this.#call.end();
    else failCall(this.#call, this.#failure);
  }

  #answered(slot: Slot, answer: Buffer): void {
    slot.answer = answer;
    this.#bytes -= slot.bytes;
    if (this.#willWrite || this.#oldest?.answer === undefined) return;
    // Write in the next tick, because a group commit completes many more requests in this tick.
    this.#willWrite = true;
    runOnNextLoopTick(() => this.#write());
  }

  #write(): void {
    this.#willWrite = false;
    const ready: Buffer[] = [];
    while (this.#oldest?.answer !== undefined) {
      ready.push(this.#oldest.answer);
      this.#oldest = this.#oldest.next;
    }
    if (this.#oldest === undefined) this.#newest = undefined;
    if (this.#call.cancelled) return;
    const messages = this.#options.messages(ready);
    messages.forEach((message, index) => {
      const isLast = index === messages.length - 1;
      this.#call.write(message, isLast ? () => this.#sent(ready.length) : undefined);
    });
  }

  #sent(answers: number): void {
    this.#requests -= answers;
    const { requestsMax, bytesMax } = this.#options;
    if (this.#requests <= requestsMax / 2 && this.#bytes <= bytesMax / 2) this.#isFull = false;
    this.#resume();
    if (this.#ending && this.#requests === 0) this.#finish();
  }
}
