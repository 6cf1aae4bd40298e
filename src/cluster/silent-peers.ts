/**
 * Tracks which other processes of the cluster have stopped sending heartbeats. Their clients may
 * not have noticed yet, and need more time to reconnect (base/reconnect-times.ts).
 */
import type { Clock } from "../ports/clock.ts";

/**
 * Two missed heartbeats. It must be less than the shortest leader lease, so that a process counts as
 * silent before it is replaced and its links are closed.
 */
const SILENT_MS = 1_000;

export class SilentPeerTracker {
  readonly #clock: Clock;
  readonly #heardAt = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  recordHeartbeat(peer: string): void {
    this.#heardAt.set(peer, this.#clock.monotonic());
  }

  /** Tracks a peer that may have gone silent before this process started. */
  expect(peer: string): void {
    if (!this.#heardAt.has(peer)) this.recordHeartbeat(peer);
  }

  /** The age of the newest heartbeat of any silent peer, or undefined if no peer is silent. */
  get silentMs(): number | undefined {
    const now = this.#clock.monotonic();
    const ages = Array.from(this.#heardAt.values(), (at) => now - at);
    const silent = ages.filter((ms) => ms >= SILENT_MS);
    return silent.length === 0 ? undefined : Math.min(...silent);
  }
}
