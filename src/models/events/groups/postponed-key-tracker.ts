/**
 * Tracks the keys of a group whose events must not start before a given wall-clock time. Each key
 * has a row with that time as JSON. Expired rows are deleted whenever the number of rows has
 * doubled.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyText, readKeyText } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { SteppedRowReader } from "../topics/stepped-row-reader.ts";
import {
  encodeJsonRowValue,
  postponedEventKeysPrefix,
  prefixUpperBound,
  decodeJsonRowValue,
} from "../topics/rows.ts";

const SWEEP_ROWS_MIN = 64;
const SWEEP_DELETES_MAX = 1000;

export class PostponedKeyTracker {
  readonly #prefix: Key;
  readonly #times = new Map<string, number>();
  #sweepAt = SWEEP_ROWS_MIN;

  constructor(topicId: number, groupId: number) {
    this.#prefix = postponedEventKeysPrefix(topicId, groupId);
  }

  load(view: ReadView): void {
    finishSteps(this.loadInSteps(new SteppedRowReader(() => view)));
  }

  *loadInSteps(reader: SteppedRowReader): Steps<void> {
    this.#times.clear();
    yield* reader.forEach(this.#prefix, ([row, value]) => {
      this.#times.set(
        readKeyText(row, this.#prefix.length).text,
        decodeJsonRowValue<number>(value),
      );
    });
  }

  until(key: string): number | undefined {
    return this.#times.get(key);
  }

  /**
   * Postpones the key. An existing delay is never shortened, as several handlers may postpone a
   * key.
   */
  postpone(tx: Transaction, key: string, time: { now: number; until: number }): void {
    if (this.#times.size >= this.#sweepAt) this.#sweep(tx, time.now);
    if (time.until > (this.until(key) ?? time.now)) this.#set(tx, key, time.until);
  }

  clear(tx: Transaction): void {
    if (this.#times.size === 0) return;
    tx.deleteRange(this.#prefix, prefixUpperBound(this.#prefix));
    tx.onApplied(() => this.#times.clear());
  }

  #sweep(tx: Transaction, now: number): void {
    let deleted = 0;
    for (const [key, until] of this.#times) {
      if (until > now) continue;
      this.#set(tx, key, undefined);
      // Bound the size of the operation. The next call deletes more of the expired rows.
      if (++deleted === SWEEP_DELETES_MAX) return;
    }
    this.#sweepAt = Math.max(SWEEP_ROWS_MIN, 2 * this.#times.size);
  }

  #set(tx: Transaction, key: string, until: number | undefined): void {
    const row = this.#prefix + encodeKeyText(key);
    if (until === undefined) tx.delete(row);
    else tx.put(row, encodeJsonRowValue(until));
    const before = this.until(key);
    this.#remember(key, until);
    tx.onUndone(
      () => this.#remember(key, before),
      () => this.#remember(key, until),
    );
  }

  #remember(key: string, until: number | undefined): void {
    if (until === undefined) this.#times.delete(key);
    else this.#times.set(key, until);
  }
}
