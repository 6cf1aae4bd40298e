/** Answers the conflict checks of the commit history from the index of one operation's staged writes. */
import type { Key } from "../base/key.ts";
import type { LayerSnapshot } from "../store/layer-snapshot.ts";
import { firstUndeletedRange } from "../store/range-tombstones.ts";
import type { RowKeyRange } from "../store/range-tombstones.ts";

/** Only readers that have not seen operation `version` may ask. */
export class StagedHistoryPart {
  readonly version: number;
  readonly #index: LayerSnapshot;

  constructor(index: LayerSnapshot, version: number) {
    this.#index = index;
    this.version = version;
  }

  isWritten(key: Key): boolean {
    return this.#index.lookup(key) !== undefined;
  }

  writtenIn(range: RowKeyRange, _seen: number, isConflict: (key: Key) => boolean): Key | undefined {
    const { hidden } = this.#index;
    if (hidden !== undefined) {
      const kept = firstUndeletedRange([hidden], range);
      if (kept?.start !== range.start) return range.start;
      if (kept.end !== range.end) return kept.end;
    }
    const cursor = this.#index.openCursor(false);
    for (cursor.seek(range); cursor.key !== undefined; cursor.advance()) {
      if (isConflict(cursor.key)) return cursor.key;
    }
    return undefined;
  }

  mayBeWrittenIn(range: RowKeyRange, seen: number): boolean {
    return this.writtenIn(range, seen, () => true) !== undefined;
  }
}
