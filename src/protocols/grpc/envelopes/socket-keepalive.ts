/**
 * Detects a dead peer on a plain socket. After a silence it sends a ping, and any byte counts as
 * the answer.
 *
 * A ping can be stuck behind a long backlog, or in a socket that backpressure has paused. So a side
 * that receives or holds back data sends pongs without being asked, and a side that does not read
 * judges its peer by the progress of its own writes.
 */
import type { Clock, Timer } from "../../../ports/clock.ts";

/** The interval of unrequested pongs. It must be well below the timeout of every peer. */
export const UNREQUESTED_PONG_MS = 2_000;

export interface KeepaliveTimes {
  /** The silence after which a ping is sent. */
  readonly everyMs: number;
  readonly timeoutMs: number;
}

export interface WatchedSocket {
  /** Whether this side has stopped reading. */
  readonly isPaused: boolean;
  /** Returns how far the writes have come, or undefined if none is waiting for the peer. */
  blockedAt(): number | undefined;
  ping(): void;
  pong(): void;
  onSilent(): void;
}

export class SocketKeepalive {
  readonly #socket: WatchedSocket;
  readonly #clock: Clock;
  readonly #times: KeepaliveTimes;
  #receivedAt: number;
  #check: Timer;
  #pong: Timer | undefined;
  #isStopped = false;

  constructor(socket: WatchedSocket, clock: Clock, times: KeepaliveTimes) {
    this.#socket = socket;
    this.#clock = clock;
    this.#times = times;
    this.#receivedAt = clock.monotonic();
    this.#check = clock.after(times.everyMs, () => this.#pingIfSilent());
  }

  /** Records a sign of life. `hasData` is false for pings and pongs, which would echo forever. */
  received(hasData: boolean): void {
    this.#receivedAt = this.#clock.monotonic();
    if (hasData) this.#pongLater();
  }

  stop(): void {
    this.#isStopped = true;
    this.#check.cancel();
    this.#pong?.cancel();
  }

  #pongLater(): void {
    if (this.#pong !== undefined || this.#isStopped) return;
    this.#pong = this.#clock.after(UNREQUESTED_PONG_MS, () => {
      this.#pong = undefined;
      this.#socket.pong();
      if (this.#socket.isPaused) this.#pongLater();
    });
  }

  #pingIfSilent(): void {
    const clock = this.#clock;
    const receivedAt = this.#receivedAt;
    const remainingMs = receivedAt + this.#times.everyMs - clock.monotonic();
    if (remainingMs > 0) {
      this.#check = clock.after(remainingMs, () => this.#pingIfSilent());
      return;
    }
    this.#socket.ping();
    const blockedAt = this.#socket.blockedAt();
    // Wait one more tick, so that bytes that arrived while the process was busy are read first.
    this.#check = clock.after(this.#times.timeoutMs, () => {
      clock.soon(() => this.#judge(receivedAt, blockedAt));
    });
  }

  #judge(receivedAt: number, blockedAt: number | undefined): void {
    if (this.#isStopped) return;
    const socket = this.#socket;
    const isBlocked = blockedAt !== undefined && blockedAt === socket.blockedAt();
    if (this.#receivedAt > receivedAt || (socket.isPaused && !isBlocked)) this.#pingIfSilent();
    else socket.onSilent();
  }
}
