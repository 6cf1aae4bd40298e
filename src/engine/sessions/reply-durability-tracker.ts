/**
 * Decides which state a session reads outside a transaction, and what its replies must wait for.
 * The tip is the newest state, including writes that are not durable yet.
 *
 *   with own writes in flight   the tip, which contains them; replies then wait for the tip
 *   after a conflict            the tip, until the conflicting write is durable
 *   otherwise                   the durable state, which can be returned at once
 *
 * Invariant: everything that a session has read or written is durable when the promise of settled()
 * resolves, if settled() was called afterwards in the same tick of the event loop.
 */
import type { PendingWrites } from "../../shard/batch.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView, Snapshot } from "../../store/base-tree.ts";

export class ReplyDurabilityTracker {
  readonly #shard: Shard;
  /** The newest record that the session's replies depend on. */
  #awaited: PendingWrites | undefined;
  /**
   * True once settled() has given a caller the promise of `#awaited`, so that a failed write will
   * be noticed.
   */
  #isReported = false;
  /**
   * The pending log record that the client has learned of through a conflict. Later reads must not
   * show an older state.
   */
  #revealed: PendingWrites | undefined;
  /** Resolves when the other shards have confirmed the session's changes of catalogs. */
  #confirmed: Promise<void> | undefined;

  constructor(shard: Shard) {
    this.#shard = shard;
  }

  /** The state that the session sees. It is valid only in this tick of the event loop. */
  view(): ReadView {
    return this.#seesTip() ? this.newestView() : this.#shard.current;
  }

  /** Returns a snapshot of the state that view() has returned in this tick. */
  snapshot(): Snapshot {
    return this.#seesTip() ? this.#shard.tipSnapshot() : this.#shard.snapshot();
  }

  #seesTip(): boolean {
    return this.#awaited?.state === "pending" || this.#revealed?.state === "pending";
  }

  /** The state with the writes of all sessions. Replies wait until it is durable. */
  newestView(): ReadView {
    this.seeNewest();
    return this.#shard.tip;
  }

  /** Makes all writes so far visible to the session, and makes its replies wait for them. */
  seeNewest(): void {
    const newest = this.#shard.pending;
    // A failed write is kept until it is reported, because later replies depend on it.
    if (newest === this.#awaited || this.#hasUnreportedLoss()) return;
    this.#awaited = newest;
    this.#isReported = false;
  }

  /** Works like seeNewest(), directly after the session has run an operation. */
  wrote(): void {
    this.seeNewest();
    const change = this.#shard.crossShard?.takeConfirmation?.();
    if (change === undefined) return;
    const all = Promise.all([this.#confirmed, change]).then(() => {
      if (this.#confirmed === all) this.#confirmed = undefined;
    });
    this.#confirmed = all;
  }

  /** Makes all writes so far visible to later reads, without delaying the current reply. */
  reveal(): void {
    const { pending } = this.#shard;
    this.#revealed = pending;
    const forget = (): void => {
      if (this.#revealed === pending) this.#revealed = undefined;
    };
    pending?.settled.then(forget, forget);
  }

  /** Whether a reply must wait for writes to become durable, or report that one failed. */
  get pending(): boolean {
    return (
      this.#awaited?.state === "pending" ||
      this.#hasUnreportedLoss() ||
      this.#confirmed !== undefined
    );
  }

  /**
   * The log record that must be durable before a reply. Unlike settled(), this reports no failure.
   */
  get awaited(): PendingWrites | undefined {
    return this.pending ? this.#awaited : undefined;
  }

  /**
   * Resolves when everything that the session has read and written is durable, and rejects if some
   * of it was lost. Returns undefined if nothing is in flight.
   */
  settled(): Promise<void> | undefined {
    const awaited = this.#awaited;
    const confirmed = this.#confirmed;
    if (awaited === undefined) return confirmed;
    if (!this.pending) {
      this.#awaited = undefined;
      return undefined;
    }
    this.#isReported = true;
    return confirmed === undefined ? awaited.settled : awaited.settled.then(() => confirmed);
  }

  #hasUnreportedLoss(): boolean {
    return this.#awaited?.state === "lost" && !this.#isReported;
  }
}
