/** Attributes the rows whose keys do not lead to a namespace: batches and the change history. */
import { asBuffer } from "../../base/as-buffer.ts";
import type { Key } from "../../base/key.ts";
import { namespaceSizesInRow } from "../../models/documents/change-chunks.ts";
import {
  changeLogRange,
  historyChangePrefix,
  rowRangeOfPrefix,
} from "../../models/documents/rows.ts";
import { namespaceIdOfBatchRow } from "../../models/events/results/batch-rows.ts";
import { homeBatchRowPrefix, jobBatchRowPrefix } from "../../models/events/topics/rows.ts";
import type { ReadView, Row } from "../../store/base-tree.ts";

/** The bytes of a row that belong to a namespace, which is given by its id or its path. */
export type RowShare = readonly [namespace: number | string, bytes: number];

export const sharedRowRanges: readonly { readonly start: Key; readonly end: Key }[] = [
  changeLogRange,
  rowRangeOfPrefix(historyChangePrefix),
  rowRangeOfPrefix(jobBatchRowPrefix),
  rowRangeOfPrefix(homeBatchRowPrefix),
];

/** `view` is the state that has the row. */
export function sharesOfRow(view: Pick<ReadView, "get">, [key, value]: Row): readonly RowShare[] {
  if (key.startsWith(changeLogRange.start) || key.startsWith(historyChangePrefix))
    return namespaceSizesInRow(asBuffer(value));
  const id = namespaceIdOfBatchRow(view, key);
  return id === undefined ? [] : [[id, key.length + value.length]];
}
