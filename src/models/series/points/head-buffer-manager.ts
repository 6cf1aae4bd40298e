/**
 * Manages the active head, which accepts writes, and the frozen heads that wait to be sealed. All
 * heads can be rebuilt from chunk rows.
 */
import { assert } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import type { Key } from "../../../base/key.ts";
import { finishSteps, forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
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

/** Writers wait when this many heads are frozen. */
const FROZEN_BACKPRESSURE = 2;
/** With this many, the active head grows beyond its size, because each head has a fixed overhead. */
const FROZEN_MAX = 4;

export interface HeadBufferManagerOptions {
  readonly bytesMax: number;
  /** Smaller heads together accept as many points as heads of this size would. */
  readonly nominalBytes?: number | undefined;
  readonly onFrozen: () => void;
}

export class HeadBufferManager {
  readonly #bytesMax: number;
  readonly #totalBytesMax: number;
  readonly #onFrozen: () => void;
  readonly #writer = new SeriesByteWriter();
  /**
   * The heads, oldest first and the active one last. Views share the array, so it is never mutated.
   */
  #all: readonly HeadBuffer[] = [];
  readonly #waiting: (() => void)[] = [];
  /** Whether background work has failed or stopped since a head was last sealed. */
  #isStalled = false;
  readonly #shard: Pick<Shard, "nextIndex">;
  /** The log record of the newest chunk, and the number of chunks in that record. */
  #record = 0;
  #chunkIndex = 0;

  /** A head is frozen when it reaches `bytesMax`, and `onFrozen` is then called. */
  constructor(shard: Pick<Shard, "nextIndex">, options: HeadBufferManagerOptions) {
    const { bytesMax, nominalBytes = bytesMax, onFrozen } = options;
    this.#totalBytesMax = (FROZEN_MAX + 1) * Math.max(nominalBytes, bytesMax);
    this.#shard = shard;
    this.#bytesMax = bytesMax;
    this.#onFrozen = onFrozen;
  }

  get all(): readonly HeadBuffer[] {
    return this.#all;
  }

  get bytes(): number {
    return this.#all.reduce((sum, head) => sum + head.bytes, 0);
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
   * While sealing is stalled, a wait would only last until its next failure.
   */
  backpressure(): Promise<void> | undefined {
    if (this.#isStalled || this.#all.length - 1 < FROZEN_BACKPRESSURE) return undefined;
    return this.#nextChange();
  }

  /** Resolves when the heads that cause backpressure now are sealed, or sealing has stalled. */
  async catchUp(): Promise<void> {
    const head = this.#all.at(-1 - FROZEN_BACKPRESSURE);
    if (head === undefined) return;
    while (!this.#isStalled && this.#all.includes(head)) await this.#nextChange();
  }

  #nextChange(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Wakes the writers that wait, because sealing has failed or stopped. Their writes may be rejected. */
  endWaiting(): void {
    this.#isStalled = true;
    this.#wakeWriters();
  }

  #wakeWriters(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** Rebuilds the heads from chunk rows. `drops` must have been loaded from the same view. */
  load(view: ReadView, drops: DropMarkerRegistry, heads = finishSteps(readHeads(view))): void {
    const newest = heads.at(-1)?.sequence ?? 0;
    // A head accepts no writes once it is being sealed or a drop marker applies to it.
    const isFrozen =
      view.get(headSealProgressKey(newest)) !== undefined || drops.lastHead >= newest;
    if (newest === 0 || isFrozen) {
      const next = Math.max(newest, drops.lastHead) + 1;
      heads.push(new HeadBuffer(Math.max(next, readSealedHeadWatermark(view).nextHead)));
    }
    this.#all = heads;
    this.#wakeWriters();
  }

  /** Removes the points that were lost in a failed append. */
  rollBack(): void {
    const { active } = this;
    for (const head of this.#all) head.dropUndurableRows();
    this.#all = this.#all.filter((head) => head.rowCount > 0 || head === active);
    this.#wakeWriters();
  }

  /** Adds points, which become visible when the transaction is durable. */
  write(tx: Transaction, batch: WriteBatch): void {
    if (this.#all.length - 1 < FROZEN_MAX) {
      if (this.active.bytes >= this.#bytesMax) this.freeze();
    } else if (this.bytes >= this.#totalBytesMax) {
      const text = `Too many points in memory: ${this.bytes} bytes are not sealed yet`;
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
    this.#isStalled = false;
    this.#wakeWriters();
  }
}

/** Decodes the stored heads, oldest first. */
export function* readHeads(view: ReadView): Steps<HeadBuffer[]> {
  const heads: HeadBuffer[] = [];
  const { start, end } = prefixKeyRange(pointChunkRowPrefix);
  yield* forEachInSteps(view.range(start, end), ([key, bytes]) => {
    const { head: sequence } = decodePointChunkRowKey(key);
    let head = heads.at(-1);
    if (head?.sequence !== sequence) heads.push((head = new HeadBuffer(sequence)));
    head.append(decodeChunk(bytes));
    head.durableRows = head.rowCount;
    return bytes.length;
  });
  return heads;
}
