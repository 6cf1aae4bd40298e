/**
 * Limits the memory of large requests and unread replies, for all connections of a process
 * (docs/design/memory.md).
 *
 * Received bytes are counted, not declared lengths, so a header alone reserves nothing. While the
 * allowance is used up, large requests are not read, except for the oldest, which has the *pass*.
 *
 *   reading <──> waiting ── gets the pass ──> passed
 *   any ── complete() ──> running ── release() ──> released
 *
 * The pass moves on when its request is released, stalls or has had it for PASS_MS. That request
 * is still read to its end. So no wait depends on another client, and none lasts forever.
 *
 * The requests of a transaction share the *place* of its first one. Otherwise all transactions
 * would grow at the same pace, and fill the memory before one of them ends.
 *
 * Large requests also wait for the next turn of the event loop once they have been read for a slice.
 * Node reads up to 2 MB from every socket in a turn, which would delay jobs behind a burst of uploads.
 */
import type { Clock, Timer } from "../ports/clock.ts";
import type { MemoryPressure } from "../ports/memory-gauge.ts";
import { schedulerOf, TIME_SLICE_MS } from "../ports/scheduler.ts";
import { ReplyQueue } from "./reply-queue.ts";
import type { ReplyReservation } from "./reply-queue.ts";

/** Requests and unread replies up to this size are not counted, and never wait. */
export const SMALL_MESSAGE_BYTES = 256 * 1024;
const ALLOWANCE_BYTES_MAX = 256 * 1024 * 1024;
/** A request is copied several times before it is logged, so the fraction is small. */
const PART_OF_BUDGET = 1 / 16;
/** Requests that jobs may be waiting for are read on until waiting ones hold this many allowances. */
const URGENT_ALLOWANCES = 2;
/** The share of unread replies, in allowances. Unlike a request, a reply is not copied again. */
const REPLY_ALLOWANCES = 4;
/** The memory that is kept free for the replies of commands that have already started. */
const REPLY_BYTES = 48 * 1024 * 1024;
/** Each request that continues reads a few chunks before it can be stopped again. */
const RESUMED_PER_TURN_MAX = 16;
const CHECK_MS = 500;
const PASS_MS = 2_000;
/** After this time, a running request is a stream or a blocked command, and is not counted. */
const RUNNING_MS_MAX = 10_000;
/**
 * A client that has sent or read nothing for this long may be disconnected to save the process.
 * The system reports a reader's progress in steps of megabytes, so a second would be too short.
 */
const STALLED_MS = 5_000;

export interface AllowanceGauge extends MemoryPressure {
  readonly budgetBytes: number;
  readonly isShort?: boolean;
}

export interface RequestSender {
  /** Whether the process still receives data while it does not read, as with HTTP/2's window. */
  readonly growsWhileWaiting?: boolean;
  /** Continues to read after receive() has returned false. */
  resume(): void;
  disconnect(): void;
}

export interface ReplyReader extends Pick<RequestSender, "disconnect"> {
  /** Returns a count that grows while the client reads, even in the middle of one reply. */
  sentBytes?(): number;
}

/** One large request, from its first counted bytes until it is answered. */
export interface LargeRequest {
  /** The pass goes to the waiting request with the lowest place. */
  readonly place: number;
  readonly isWaiting: boolean;
  readonly isComplete: boolean;
  /** Records the bytes received so far. If it returns false, stop reading until resume(). */
  receive(bytes: number): boolean;
  /** Records that the request has arrived completely, and runs. */
  complete(): void;
  /** Ends the request in any state. Further calls have no effect. */
  release(): void;
}

interface Usage {
  bytes: number;
  changedAt: number;
}

interface ReplyUsage extends Usage {
  sentBytes?: number | undefined;
}

interface RequestUsage extends Usage {
  readonly sender: RequestSender;
  readonly place: number;
  state: "reading" | "waiting" | "passed" | "running" | "released";
}

/** The reading of large requests in the current turn of the event loop. */
interface Turn {
  readonly since: number;
  resumed: number;
}

export class MessageAllowance {
  /** Called with a message for the log when clients are disconnected. */
  onDisconnect: ((message: string) => void) | undefined;
  readonly #clock: Clock;
  readonly #gauge: AllowanceGauge | undefined;
  readonly #requests = new Set<RequestUsage>();
  readonly #replies = new Map<ReplyReader, ReplyUsage>();
  readonly #replyQueue: ReplyQueue;
  #bytes = 0;
  #lastPlace = 0;
  #pass: { readonly request: RequestUsage; readonly since: number } | undefined;
  #timer: Timer | undefined;
  #turn: Turn | undefined;
  /** Whether unread replies have nearly exhausted the memory. */
  #isShort = false;

  /** Without a gauge, the allowance has its full size. */
  constructor(clock: Clock, gauge?: AllowanceGauge) {
    this.#clock = clock;
    this.#gauge = gauge;
    this.#replyQueue = new ReplyQueue(clock, {
      bytesMax: () => REPLY_ALLOWANCES * this.#bytesMax,
      usedBytes: () => this.#movingReplyBytes(),
    });
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isUsedUp(): boolean {
    return this.#bytes > this.#bytesMax;
  }

  /** Whether even the requests that jobs may be waiting for must wait. */
  get mustUrgentWait(): boolean {
    let waiting = 0;
    for (const { state, bytes } of this.#requests) if (state === "waiting") waiting += bytes;
    return waiting > URGENT_ALLOWANCES * this.#bytesMax || this.#gauge?.isShort === true;
  }

  /** Begins a request, by default at the end of the queue. */
  begin(sender: RequestSender, place = ++this.#lastPlace): LargeRequest {
    const request: RequestUsage = { sender, place, state: "reading", bytes: 0, changedAt: 0 };
    this.#requests.add(request);
    return {
      place,
      get isWaiting() {
        return request.state === "waiting";
      },
      get isComplete() {
        return request.state === "running" || request.state === "released";
      },
      receive: (bytes) => this.#receive(request, bytes),
      complete: () => {
        if (request.state !== "released") request.state = "running";
      },
      release: () => this.#release(request),
    };
  }

  /** Records how many bytes of replies a client has not read yet. */
  setUnread(reader: ReplyReader, bytes: number): void {
    const isLarge = bytes > SMALL_MESSAGE_BYTES;
    if (!isLarge && !this.#replies.has(reader)) return;
    const usage = this.#replies.get(reader) ?? { bytes: 0, changedAt: 0 };
    if (isLarge) this.#replies.set(reader, usage);
    else this.#replies.delete(reader);
    const hasGrown = bytes > usage.bytes;
    this.#resize(usage, isLarge ? bytes : 0);
    if (hasGrown || !isLarge) this.#updateShortage();
    if (!hasGrown) this.#replyQueue.admit();
    this.#admit();
  }

  /** Returns undefined if a large reply may be sent now. Otherwise the caller must drop it. */
  reserveReply(bytes: number): ReplyReservation | undefined {
    const reservation = this.#replyQueue.reserve(bytes);
    this.#checkLater();
    return reservation;
  }

  /** Stalled clients are left out, because they may never free their memory. */
  #movingReplyBytes(): number {
    const now = this.#clock.monotonic();
    let sum = 0;
    for (const { bytes, changedAt } of this.#replies.values()) {
      if (now - changedAt < STALLED_MS) sum += bytes;
    }
    return sum;
  }

  #recordProgress(now: number): void {
    for (const [reader, usage] of this.#replies) {
      const sentBytes = reader.sentBytes?.();
      if (sentBytes !== usage.sentBytes) Object.assign(usage, { sentBytes, changedAt: now });
    }
  }

  get #bytesMax(): number {
    return Math.min(ALLOWANCE_BYTES_MAX, (this.#gauge?.budgetBytes ?? Infinity) * PART_OF_BUDGET);
  }

  /** The size of a reply is unknown until it exists, so no request may start during a shortage. */
  #updateShortage(): void {
    let unread = 0;
    if (this.isUsedUp) for (const { bytes } of this.#replies.values()) unread += bytes;
    // Node's copy of a text that is being sent is not measured.
    const needed = REPLY_BYTES + unread / 2;
    this.#isShort =
      unread > this.#bytesMax && this.#gauge?.wouldExhaust?.(needed, "bufferBytes") === true;
    schedulerOf(this.#clock).holdRequests(this.#isShort);
  }

  #receive(request: RequestUsage, bytes: number): boolean {
    if (request.state === "released") return true;
    this.#resize(request, bytes);
    if (request.state === "reading" && this.isUsedUp) {
      if (this.#pass === undefined) this.#givePass(request);
      else request.state = "waiting";
    }
    if (request.state === "reading" && this.#isTurnOver()) request.state = "waiting";
    return request.state !== "waiting";
  }

  #isTurnOver(): boolean {
    const { since } = this.#currentTurn();
    return this.#clock.monotonic() - since >= TIME_SLICE_MS;
  }

  #currentTurn(): Turn {
    if (this.#turn !== undefined) return this.#turn;
    this.#clock.soon(() => {
      this.#turn = undefined;
      this.#admit();
    });
    return (this.#turn = { since: this.#clock.monotonic(), resumed: 0 });
  }

  #release(request: RequestUsage): void {
    if (!this.#requests.delete(request)) return;
    request.state = "released";
    this.#resize(request, 0);
    if (this.#pass?.request === request) this.#pass = undefined;
    this.#admit();
  }

  #resize(usage: Usage, bytes: number): void {
    if (bytes === usage.bytes) return;
    this.#bytes += bytes - usage.bytes;
    usage.bytes = bytes;
    usage.changedAt = this.#clock.monotonic();
    this.#checkLater();
  }

  #givePass(request: RequestUsage): void {
    request.state = "passed";
    request.changedAt = this.#clock.monotonic();
    this.#pass = { request, since: request.changedAt };
  }

  #admit(): void {
    const { isUsedUp } = this;
    if (this.#requests.size === 0 || (isUsedUp && this.#pass !== undefined)) return;
    for (const request of this.#waiting().slice(0, isUsedUp ? 1 : undefined)) {
      if (!isUsedUp && ++this.#currentTurn().resumed > RESUMED_PER_TURN_MAX) return;
      if (isUsedUp) this.#givePass(request);
      else Object.assign(request, { state: "reading", changedAt: this.#clock.monotonic() });
      // The caller is in the middle of another connection's work.
      this.#clock.afterPromises(() => request.state !== "released" && request.sender.resume());
    }
  }

  /** Returns the waiting requests in the order of their places. */
  #waiting(): RequestUsage[] {
    const waiting = [...this.#requests].filter(({ state }) => state === "waiting");
    return waiting.sort((one, other) => one.place - other.place);
  }

  #checkLater(): void {
    if (this.#timer !== undefined || (!this.isUsedUp && this.#replyQueue.isEmpty)) return;
    this.#timer = this.#clock.after(CHECK_MS, () => this.#check());
  }

  #check(): void {
    this.#timer = undefined;
    const now = this.#clock.monotonic();
    for (const request of this.#requests) {
      const isOld = request.state === "running" && now - request.changedAt >= RUNNING_MS_MAX;
      if (isOld) this.#release(request);
    }
    this.#recordProgress(now);
    this.#updateShortage();
    const isExhausted = this.#isShort || this.#gauge?.isExhausted === true;
    if (isExhausted) this.#disconnectStalled(now);
    if (this.#pass !== undefined) {
      const { request, since } = this.#pass;
      const isStalled = request.state === "passed" && now - request.changedAt >= CHECK_MS;
      const isOver = isExhausted ? now - since > STALLED_MS : isStalled || now - since >= PASS_MS;
      if (isOver) this.#pass = undefined;
    }
    this.#admit();
    this.#replyQueue.admit();
    this.#checkLater();
  }

  /** Waiting does not free the memory of stalled clients, and the process is about to be killed. */
  #disconnectStalled(now: number): void {
    const stalled: ReplyReader[] = [];
    for (const { state, changedAt, sender } of this.#requests) {
      const isRead = state === "reading" || state === "passed";
      if (isRead && now - changedAt >= STALLED_MS) stalled.push(sender);
    }
    for (const [reader, { changedAt }] of this.#replies) {
      if (now - changedAt >= STALLED_MS) stalled.push(reader);
    }
    if (this.#gauge?.isExhausted === true) stalled.push(...this.#newestGrowing());
    for (const client of stalled) client.disconnect();
    if (stalled.length === 0) return;
    const clients = `${stalled.length} of the clients with a large request or reply`;
    this.onDisconnect?.(
      `Memory is about to run out: disconnected ${clients}, which was not moving`,
    );
  }

  /** Returns the newer half of the senders whose memory grows although they wait. */
  #newestGrowing(): RequestSender[] {
    const growing = this.#waiting().filter(({ sender }) => sender.growsWhileWaiting === true);
    return growing.slice(Math.ceil(growing.length / 2)).map(({ sender }) => sender);
  }
}
