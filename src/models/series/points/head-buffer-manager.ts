/**
 * Manages the active head, which accepts writes, and the frozen heads that wait to be sealed. All
 * heads can be rebuilt from chunk rows.
 */
import { assert } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import type { Key } from "../../../base/key.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { decodeChunk, encodeChunk } from "./chunk.ts";
import type { DropMarkerRegistry } from "./drop-markers.ts";
import { HeadBuffer } from "./head-buffer.ts";
import {
  pointChunkRowKey,
  pointChunkRowPrefix,
  prefixKeyRange,
  decodePointChunkRowKey,
  headSealProgressKey,
} from "../catalog/rows.ts";
import { readSealedHeadWatermark } from "./sealer.ts";
import { SeriesByteWriter } from "../columns/series-bytes.ts";
import type { WriteBatch } from "../lines/write-batch.ts";

/** Writers wait when FROZEN_BACKPRESSURE heads are frozen, and are rejected above FROZEN_MAX. */
const FROZEN_BACKPRESSURE = 2;
const FROZEN_MAX = 4;

export interface HeadBufferManagerOptions {
  readonly bytesMax: number;
  /** More heads may be frozen if they are smaller than this, so that as many points are accepted. */
  readonly nominalBytes?: number | undefined;
  readonly onFrozen: () => void;
}

export class HeadBufferManager {
  readonly #bytesMax: number;
  readonly #frozenMax: number;
  readonly #onFrozen: () => void;
  readonly #writer = new SeriesByteWriter();
  /**
   * The heads, oldest first and the active one last. Views share the array, so it is never mutated.
   */
  #all: readonly HeadBuffer[] = [];
  readonly #waiting: (() => void)[] = [];
  readonly #shard: Pick<Shard, "nextIndex">;
  /** The log record of the newest chunk, and the number of chunks in that record. */
  #record = 0;
  #chunkIndex = 0;

  /** A head is frozen when it reaches `bytesMax`, and `onFrozen` is then called. */
  constructor(shard: Pick<Shard, "nextIndex">, options: HeadBufferManagerOptions) {
    const { bytesMax, nominalBytes = bytesMax, onFrozen } = options;
    this.#frozenMax = FROZEN_MAX * (nominalBytes > bytesMax ? nominalBytes / bytesMax : 1);
    this.#shard = shard;
    this.#bytesMax = bytesMax;
    this.#onFrozen = onFrozen;
  }

  get all(): readonly HeadBuffer[] {
    return this.#all;
  }

  /** The oldest head that no longer accepts writes. */
  get oldestFrozen(): HeadBuffer | undefined {
    return this.#all.length > 1 ? this.#all[0] : undefined;
  }

  get active(): HeadBuffer {
    const head = this.#all.at(-1);
    assert(head !== undefined, "One head always accepts writes");
    return head;
  }

  /**
   * Applies backpressure: returns a promise to await if too many heads are waiting to be sealed.
   */
  backpressure(): Promise<void> | undefined {
    if (this.#all.length - 1 < FROZEN_BACKPRESSURE) return undefined;
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Wakes the writers that wait for capacity. Their writes may still be rejected. */
  endWaiting(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** Rebuilds the heads from chunk rows. `drops` must have been loaded from the same view. */
  load(view: ReadView, drops: DropMarkerRegistry): void {
    const heads: HeadBuffer[] = [];
    const { start, end } = prefixKeyRange(pointChunkRowPrefix);
    for (const [key, bytes] of view.range(start, end)) {
      const { head: sequence } = decodePointChunkRowKey(key);
      let head = heads.at(-1);
      if (head?.sequence !== sequence) heads.push((head = new HeadBuffer(sequence)));
      head.append(decodeChunk(bytes));
      head.durableRows = head.rowCount;
    }
    const newest = heads.at(-1)?.sequence ?? 0;
    // A head accepts no writes once it is being sealed or a drop marker applies to it.
    const isFrozen =
      view.get(headSealProgressKey(newest)) !== undefined || drops.lastHead >= newest;
    if (newest === 0 || isFrozen) {
      const next = Math.max(newest, drops.lastHead) + 1;
      heads.push(new HeadBuffer(Math.max(next, readSealedHeadWatermark(view).nextHead)));
    }
    this.#all = heads;
    this.endWaiting();
  }

  /** Adds points, which become visible when the transaction is durable. */
  write(tx: Transaction, batch: WriteBatch): void {
    if (this.active.bytes >= this.#bytesMax) this.freeze();
    const frozen = this.#all.length - 1;
    if (frozen > this.#frozenMax) {
      const text = `Too many points in memory: ${frozen} heads are not sealed yet`;
      throw new CronosError("OVERLOADED", text);
    }
    const head = this.active;
    const mark = head.mark();
    const shapes = head.append(batch);
    const end = head.rowCount;
    tx.onUndone(() => head.undoAppend(batch, mark));
    tx.put(this.#nextKey(head), batch.encoded?.chunk ?? encodeChunk(this.#writer, batch, shapes));
    tx.onDurable(() => {
      head.durableRows = end;
    });
  }

  #nextKey({ sequence: head }: HeadBuffer): Key {
    const record = this.#shard.nextIndex;
    if (record !== this.#record) this.#chunkIndex = 0;
    this.#record = record;
    return pointChunkRowKey({ head, record, place: this.#chunkIndex++ });
  }

  /** Freezes the active head and starts a new one. Does nothing if the active head is empty. */
  freeze(): void {
    if (this.active.rowCount === 0) return;
    this.#all = [...this.#all, new HeadBuffer(this.active.sequence + 1)];
    this.#onFrozen();
  }

  /** Discards a head whose points have all been sealed into blocks. */
  forget(head: HeadBuffer): void {
    this.#all = this.#all.filter((each) => each !== head);
    this.endWaiting();
  }
}
