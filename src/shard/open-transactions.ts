/**
 * The open interactive transactions of a shard, and what they need of it. Each sees a state that
 * costs disk and memory as soon as the base tree was written to since; then they are moved on to
 * the newest one, where that makes no difference to them.
 */
import { CronosError } from "../base/errors.ts";
import type { ShardTimeMs } from "../base/ids.ts";
import type { Clock } from "../ports/clock.ts";
import type { Store } from "../store/store.ts";
import { CommitHistory } from "./commit-history.ts";
import type { GroupCommit } from "./group-commit.ts";
import type { HeldSnapshots } from "./held-snapshots.ts";
import { InteractiveTransaction } from "./interactive.ts";
import type { InteractiveOptions } from "./interactive-host.ts";
import { lostReads } from "./transaction-reads.ts";
import type { SeenState } from "./transaction-reads.ts";
import type { Transaction } from "./transaction.ts";
import type { Turn, Turns } from "./turns.ts";

/** Interactive transactions open at once. */
const OPEN_MAX = 1024;
/** A state that is younger is left alone: most transactions are over before that. */
const MOVE_ON_MS = 2000;

export interface OpenTransactionsHost {
  readonly store: Store;
  readonly commits: GroupCommit;
  readonly stamp: () => Uint8Array;
  readonly snapshots: HeldSnapshots;
  readonly clock: Clock;
  readonly turns: Turns;
  readonly now: () => ShardTimeMs;
  /** Throws CLOSED when the states that were seen can soon be read no more. */
  readonly checkOpen: () => void;
  /** Runs what a transaction with this turn, if any, commits. */
  readonly execute: <T>(operation: (tx: Transaction) => T, turn: Turn | undefined) => Promise<T>;
}

export class OpenTransactions {
  /** What is written while there are any. */
  readonly history = new CommitHistory();
  readonly #host: OpenTransactionsHost;
  /** In the order in which they began. */
  readonly #open = new Set<InteractiveTransaction>();
  #moving: Promise<void> | undefined;

  constructor(host: OpenTransactionsHost) {
    this.#host = host;
  }

  get count(): number {
    return this.#open.size;
  }

  /** How long ago the oldest began. */
  get ageMsMax(): number {
    const [oldest] = this.#open;
    return oldest?.ageMs ?? 0;
  }

  /** Starts one on the tip of now. */
  begin(options: InteractiveOptions): InteractiveTransaction {
    const { store, commits, clock, turns, now, checkOpen, execute } = this.#host;
    checkOpen();
    if (this.#open.size >= OPEN_MAX) {
      const state = `${OPEN_MAX} are open`;
      throw new CronosError("OVERLOADED", `Interactive transaction cannot begin: ${state}`);
    }
    const transaction: InteractiveTransaction = new InteractiveTransaction(
      {
        clock,
        turns,
        now: now(),
        tip: store.tip,
        see: (onEnd) => this.#see(onEnd),
        writtenBytesMax: commits.operationBytesMax,
        place: () => ({ version: commits.nextIndex, stamp: this.#host.stamp() }),
        execute: (operation) => execute(operation, options.turn),
        checkOpen,
        ended: () => this.#open.delete(transaction),
      },
      options,
    );
    this.#open.add(transaction);
    return transaction;
  }

  /** Ends all. */
  end(why: CronosError): void {
    for (const transaction of this.#open) transaction.end(why);
  }

  /** Ends those that read what was not durable: it has never happened. */
  lost(cause: CronosError): void {
    for (const transaction of this.#open) {
      if (transaction.pending?.state === "lost") transaction.end(lostReads(cause));
    }
  }

  /** Moves on those that can be, one after another. */
  moveOn(leastAgeMs = MOVE_ON_MS): Promise<void> {
    this.#moving ??= this.#moveAll(leastAgeMs).finally(() => {
      this.#moving = undefined;
    });
    return this.#moving;
  }

  async #moveAll(leastAgeMs: number): Promise<void> {
    for (const transaction of this.#open) {
      // What cannot be read now is told to who reads it; the next flush tries again.
      await transaction.moveOn(leastAgeMs).catch(() => {});
    }
  }

  /** The tip, kept as it is, and what is written from now on. */
  #see(onEnd: (why: CronosError) => void): SeenState {
    const { store, commits, snapshots, clock, checkOpen } = this.#host;
    checkOpen();
    const snapshot = snapshots.hold(store.snapshot(store.mark()), onEnd);
    const reader = this.history.open(commits.written);
    const { appliedIndex } = store;
    return {
      version: commits.tipIndex,
      view: snapshot,
      pending: commits.newest,
      takenAt: clock.monotonic(),
      get isBehind() {
        return store.appliedIndex > appliedIndex;
      },
      conflict: (reads, isConflict) => reader.conflict(reads, isConflict),
      release: () => {
        reader.close();
        snapshot.release();
      },
    };
  }
}
