/**
 * Applies records that another node wrote to a replica, all the time, so that it can lead at once.
 * No models, no derived state: mutations are absolute. What is in memory is written to the base
 * tree as by a shard; the log is not trimmed from here.
 */
import { assert } from "../base/assert.ts";
import { CronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import type { LogIndex } from "../base/ids.ts";
import type { LogRecord } from "../log/log.ts";
import { decodeMutations } from "../log/mutation-codec.ts";
import type { Clock } from "../ports/clock.ts";
import type { ReadView, Snapshot } from "../store/base-tree.ts";
import { hasRoomForRows } from "./disk-reserve.ts";
import type { DiskSpace } from "./disk-reserve.ts";
import { Flusher } from "./flusher.ts";
import type { Replica } from "./replica.ts";

/** Frozen memtables waiting for the base tree before records have to wait. */
const FROZEN_MAX = 2;
/** Pause while the base tree fails and there is no more room in memory. */
const ROOM_AGAIN_MS = 250;

export interface FollowerOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly disk?: DiskSpace | undefined;
  /** Saved before rows are written. */
  readonly history?: { save(): Promise<void> } | undefined;
  readonly onFlushError?: ((cause: CronosError) => void) | undefined;
}

export class Follower {
  readonly #options: FollowerOptions;
  readonly #flusher: Flusher;
  #time = 0;
  #isClosed = false;

  constructor(options: FollowerOptions) {
    this.#options = options;
    const { replica, history } = options;
    this.#flusher = new Flusher({
      ...options,
      store: replica.store,
      log: { sync: async () => history?.save(), trim: async () => {}, stats: neverAsked },
      durableIndex: () => replica.index,
      hasRoom: (rowBytes) => hasRoomForRows({ ...options, base: replica.base }, rowBytes),
      heldBytesMax: () => undefined,
    });
  }

  /** The newest record that was applied. */
  get index(): LogIndex {
    return this.#options.replica.index;
  }

  /** Shard time of that record; 0 before the first one here. */
  get time(): number {
    return this.#time;
  }

  /** The state after that record. Read it within one turn of the event loop. */
  get view(): ReadView {
    return this.#options.replica.store.tip;
  }

  /** The same, kept as it is until it is released. */
  snapshot(): Snapshot {
    const { store } = this.#options.replica;
    return store.snapshot(store.mark());
  }

  /** Applies the record after the last one. Wait for room() first. */
  apply(record: LogRecord): void {
    const { replica } = this.#options;
    const { store, freezeRule } = replica;
    assert(!this.#isClosed, "A closed follower must not be given records");
    assert(
      record.index === replica.index + 1,
      () => `Record ${record.index} must be the one after ${replica.index}`,
    );
    // The record's body is only lent: the rows keep a copy of it.
    decodeMutations(Buffer.from(record.body), store);
    replica.index = record.index;
    this.#time = record.time;
    if (!freezeRule.isDue(store, record.body.length)) return;
    store.freeze(record.index);
    this.#flusher.start();
  }

  /** What to wait for before the next record, when the base tree cannot keep up. */
  room(): Promise<void> | undefined {
    return this.#hasRoom ? undefined : this.#waitForRoom();
  }

  /** Writes all rows to the base tree. Throws what it threw; nothing is lost then. */
  async flush(): Promise<void> {
    const { replica } = this.#options;
    replica.store.freeze(logIndex(replica.index));
    await this.#flusher.flush();
  }

  /** Resolves when no rows are being written to the base tree, or that failed. */
  idle(): Promise<void> {
    return this.#flusher.idle();
  }

  /** Waits for a running flush. The replica stays open, for whoever has it next. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#flusher.close();
  }

  get #hasRoom(): boolean {
    return this.#isClosed || this.#options.replica.store.frozenCount < FROZEN_MAX;
  }

  async #waitForRoom(): Promise<void> {
    const { clock } = this.#options;
    for (;;) {
      await this.#flusher.idle();
      if (this.#hasRoom) return;
      await new Promise<void>((resolve) => void clock.after(ROOM_AGAIN_MS, resolve));
    }
  }
}

/** Nobody holds the log here. */
function neverAsked(): never {
  throw new CronosError("INTERNAL", "A follower has no log of its own");
}
