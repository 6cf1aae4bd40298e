/**
 * The rows on which a sliced operation depends (sliced-operations.ts). A model may group rows into
 * *units*, such as topics. The operation then depends on the whole unit, including its state in memory.
 */
import type { Key } from "../base/key.ts";
import type { ReadView } from "../store/base-tree.ts";
import type { KeyRange } from "./commit-history.ts";
import { WriteOverlay } from "./write-overlay.ts";
import type { WantedRows, WriteObserver } from "./write-overlay.ts";

export interface RowUnits {
  /** Contains all rows that belong to a unit. */
  readonly rows: KeyRange;
  /** Returns "ignored" if a change of the row cannot affect the operation. */
  unitOfRow(key: Key): number | "ignored" | undefined;
  unitOfRange(start: Key, end: Key | undefined): number | "ignored" | undefined;
  hold(unit: number): void;
  isHeld(unit: number): boolean;
}

export class OperationFootprint {
  readonly #units: RowUnits;
  readonly #keys = new Set<Key>();
  readonly #ranges: KeyRange[] = [];
  /** Has a deletion for each of `#ranges`, to find the range of a key. */
  readonly #covered = new WriteOverlay();
  /** The units that others have written since the attempt began. */
  readonly #written = new Set<number>();

  constructor(units: RowUnits) {
    this.#units = units;
  }

  beginAttempt(): void {
    this.#written.clear();
  }

  /** Whether a unit was held only after a write to it, so that its rows are newer than the attempt's time. */
  get isHeldTooLate(): boolean {
    return [...this.#written].some((unit) => this.#units.isHeld(unit));
  }

  addRow(key: Key): void {
    const unit = this.#units.unitOfRow(key);
    if (unit === undefined) this.#keys.add(key);
    else if (unit !== "ignored") this.#units.hold(unit);
  }

  addRange(start: Key, end: Key | undefined): void {
    const unit = this.#units.unitOfRange(start, end);
    if (typeof unit === "number") this.#units.hold(unit);
    if (unit !== undefined) return;
    this.#ranges.push({ start, end });
    this.#covered.deleteRange(start, end);
  }

  /** Returns a view that adds each row and range that is read. */
  recording(view: ReadView): ReadView {
    return {
      get: (key) => {
        this.addRow(key);
        return view.get(key);
      },
      range: (start, end, options) => {
        this.addRange(start, end);
        return view.range(start, end, options);
      },
    };
  }

  /** It also notes the other units that the operation writes. */
  isWrittenBy(operation: { showTo(observer: WriteObserver): void }): boolean {
    let isWritten = false;
    const put = (key: Key): void => void (isWritten ||= this.#hasRow(key));
    operation.showTo({
      wantedRows: () => this.#wantedRows(),
      put,
      delete: put,
      deleteRange: (start, end) => void (isWritten ||= this.#overlaps(start, end)),
    });
    return isWritten;
  }

  *#wantedRows(): Iterable<WantedRows> {
    yield this.#units.rows;
    yield* this.#keys;
    yield* this.#ranges;
  }

  #hasRow(key: Key): boolean {
    const unit = this.#units.unitOfRow(key);
    if (typeof unit === "number") {
      if (this.#units.isHeld(unit)) return true;
      this.#written.add(unit);
    }
    return this.#keys.has(key) || this.#covered.lookup(key) !== undefined;
  }

  #overlaps(start: Key, end: Key | undefined): boolean {
    const unit = this.#units.unitOfRange(start, end);
    if (unit === "ignored") return false;
    if (unit !== undefined) return this.#units.isHeld(unit) || this.#hasRow(start);
    for (const key of this.#keys) if (key >= start && isBefore(key, end)) return true;
    return this.#ranges.some((range) => isBefore(start, range.end) && isBefore(range.start, end));
  }
}

function isBefore(key: Key, end: Key | undefined): boolean {
  return end === undefined || key < end;
}
