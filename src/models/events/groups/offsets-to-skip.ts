/**
 * Tracks the events that a group must skip because it has already finished them. Such an event
 * fired before, and was rescheduled while another group had not finished it. Each has a row, which
 * is deleted when the event is skipped.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyU48 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { SteppedRowReader } from "../topics/stepped-row-reader.ts";
import { skippedEventsPrefix, readSkippedEventOffset } from "../topics/rows.ts";
import type { LostGroupRows } from "./lost-group-rows.ts";

const nothing = Buffer.alloc(1);

export class EventOffsetsToSkip {
  readonly #prefix: Key;
  /** Created on first use, because few partitions have such events. */
  #offsets: Set<number> | undefined;

  constructor(topicId: number, groupId: number, partition: number) {
    this.#prefix = skippedEventsPrefix(topicId, groupId, partition);
  }

  /** Reloads the offsets from the stored rows, unless a rollback has `lost` none of them. */
  reset(view: ReadView, lost?: LostGroupRows): void {
    if (lost?.hasNoneUnder(this.#prefix) === true) return;
    this.#offsets?.clear();
    finishSteps(this.load(new SteppedRowReader(() => view)));
  }

  /** Reads the stored rows into an empty set. */
  *load(reader: SteppedRowReader): Steps<void> {
    yield* reader.forEach(this.#prefix, ([key]) => this.#note(readSkippedEventOffset(key)));
  }

  has(offset: number): boolean {
    return this.#offsets?.has(offset) ?? false;
  }

  add(tx: Transaction, offset: number): void {
    tx.put(this.#prefix + encodeKeyU48(offset), nothing);
    tx.onApplied(() => this.#note(offset));
  }

  /**
   * Deletes any rows for the `count` events starting at `offset`, which the group has now passed.
   */
  remove(tx: Transaction, offset: number, count: number): void {
    const offsets = this.#offsets;
    if (offsets === undefined || offsets.size === 0) return;
    for (let k = offset; k < offset + count; k++) {
      if (!offsets.has(k)) continue;
      tx.delete(this.#prefix + encodeKeyU48(k));
      tx.onApplied(() => offsets.delete(k));
    }
  }

  #note(offset: number): void {
    (this.#offsets ??= new Set()).add(offset);
  }
}
