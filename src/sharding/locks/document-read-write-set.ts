/** The rows of documents that an operation or a transaction uses: see row-locks.ts. */
import type { Key } from "../../base/key.ts";
import {
  bucketIdOfTotalsKey,
  documentRowPrefix,
  documentModelKeyPrefix,
  rowRangeOfPrefix,
} from "../../models/documents/rows.ts";
import { KeyRangeSet } from "../../shard/retry-priorities.ts";
import type { ReadWriteSet, StoredKeyRangeSet } from "../../shard/retry-priorities.ts";
import type { WriteSink } from "../../shard/write-overlay.ts";

export const allDocumentRowsRange = rowRangeOfPrefix(documentModelKeyPrefix);

export interface StoredReadWriteSet {
  readonly reads: StoredKeyRangeSet;
  readonly writes: StoredKeyRangeSet;
}

export class DocumentReadWriteSet implements ReadWriteSet {
  readonly reads: KeyRangeSet;
  readonly writes: KeyRangeSet;

  constructor(stored?: Partial<StoredReadWriteSet>) {
    this.reads = new KeyRangeSet(stored?.reads);
    this.writes = new KeyRangeSet(stored?.writes);
  }

  get isEmpty(): boolean {
    return this.reads.isEmpty && this.writes.isEmpty;
  }

  /**
   * A sink that records rows as read. Reading a bucket's statistics counts as reading all its
   * documents.
   */
  get reading(): WriteSink {
    return documentRows(this.reads, (bucketId) => {
      const { start, end } = rowRangeOfPrefix(documentRowPrefix(bucketId));
      this.reads.deleteRange(start, end);
    });
  }

  /**
   * A sink that records rows as written. A bucket's document and byte totals are left out, because
   * transactions only add to them, which works in any order.
   */
  get writing(): WriteSink {
    return documentRows(this.writes, () => {});
  }
}

function documentRows(area: KeyRangeSet, onStatistics: (bucketId: number) => void): WriteSink {
  const add = (row: Key): void => {
    const bucketId = bucketIdOfTotalsKey(row);
    if (bucketId !== undefined) onStatistics(bucketId);
    else if (row.startsWith(documentModelKeyPrefix)) area.put(row);
  };
  const deleteRange = (start: Key, end: Key | undefined): void => {
    if (start.startsWith(documentModelKeyPrefix)) area.deleteRange(start, end);
  };
  return { put: add, delete: add, deleteRange };
}
