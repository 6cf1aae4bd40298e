/**
 * Reads writes from chunks in log order, for readers that fell so far behind that the log was
 * trimmed. Chunks are kept until their head is sealed.
 */
import type { Key } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { decodeChunk } from "./chunk.ts";
import {
  pointChunkRowKey,
  pointChunkRowPrefix,
  headBufferChunksKeyRange,
  prefixKeyRange,
  decodePointChunkRowKey,
} from "../catalog/rows.ts";
import type { WriteBatch } from "../lines/write-batch.ts";

/** The points of one record of the log. */
export interface LoggedPointWrite {
  readonly record: number;
  readonly batches: readonly WriteBatch[];
}

/** Returns the first write after the log record `after`, or undefined if there is none. */
export function readNextLoggedPointWrite(
  view: ReadView,
  after: number,
): LoggedPointWrite | undefined {
  const start = firstAfter(view, after);
  if (start === undefined) return undefined;
  const { record } = decodePointChunkRowKey(start);
  const batches: WriteBatch[] = [];
  // Scan past the end of this head's chunks: if the head filled up, the same log record continues
  // in the next head.
  for (const [key, bytes] of view.range(start, prefixKeyRange(pointChunkRowPrefix).end)) {
    if (decodePointChunkRowKey(key).record !== record) break;
    batches.push(decodeChunk(bytes));
  }
  return { record, batches };
}

/**
 * Returns the key of the first chunk after record `after`. Later heads always hold later records.
 */
function firstAfter(view: ReadView, after: number): Key | undefined {
  const all = prefixKeyRange(pointChunkRowPrefix);
  for (let from = all.start; ;) {
    const [first] = view.range(from, all.end, { limit: 1 });
    if (first === undefined) return undefined;
    const { head } = decodePointChunkRowKey(first[0]);
    const { end } = headBufferChunksKeyRange(head);
    const [found] = view.range(pointChunkRowKey({ head, record: after + 1, place: 0 }), end, {
      limit: 1,
    });
    if (found !== undefined) return found[0];
    if (end === undefined) return undefined;
    from = end;
  }
}
