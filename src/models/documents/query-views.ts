/**
 * Views for reading documents in an interactive transaction. With these views, another
 * transaction's write is a conflict only if it can change the reader's result (see
 * shard/query-reads.ts). Outside a transaction, the functions return the given view unchanged.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { compileFilterNode } from "../../mql/filter/compile-filter.ts";
import type { Filter } from "../../mql/filter/filter.ts";
import { hasExpressionOrScript } from "../../mql/filter/filter-node.ts";
import type { FilterNode } from "../../mql/filter/filter-node.ts";
import { sameBytes } from "../../shard/read-refresh.ts";
import type {
  ConflictCheckedView,
  TrackedQuery,
  ReadAndCommitViews,
} from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { decodeBucket, encodeBucket } from "./bucket.ts";
import { readBucketTotals } from "./bucket-totals.ts";
import { isCollationIndependent } from "./plan/key-ranges.ts";
import {
  documentRowPrefix,
  indexEntryPrefix,
  ROW_PREFIX_BYTES,
  idKeyOffsetInIndexEntry,
  rowRangeOfPrefix,
} from "./rows.ts";

export interface FilteredBucketQuery {
  readonly bucketId: number;
  /** The filter, or undefined if all documents match. */
  readonly filter: Filter | undefined;
  /** Whether the reader only counts the matching documents. */
  readonly isCount?: boolean | undefined;
}

const entryKind = indexEntryPrefix(0).slice(0, 2);

/** Returns a view for finding the documents that match a filter. It works with any plan. */
export function conflictViewForFilter(
  view: ConflictCheckedView,
  read: FilteredBucketQuery,
): ReadView {
  if (view.forQuery === undefined) return view;
  const { bucketId, filter, isCount = false } = read;
  const head = documentRowPrefix(bucketId);
  let mayMatch: ((document: Buffer) => boolean | undefined) | undefined;
  const affects = (key: Key, states: ReadAndCommitViews): boolean => {
    const idKey = key.startsWith(head) ? key.slice(ROW_PREFIX_BYTES) : idKeyInEntry(key, states);
    if (idKey === undefined) return !key.startsWith(entryKind);
    const before = states.before.get(head + idKey);
    const after = states.after.get(head + idKey);
    if (sameBytes(before, after)) return false;
    const test = (mayMatch ??= quickTestOf(filter));
    const [did, does] = [before, after].map((row) => row !== undefined && test(asBuffer(row)));
    return isCount ? did === undefined || did !== does : did !== false || does !== false;
  };
  return view.forQuery({ affects, scope: rowRangeOfPrefix(head) });
}

/** Returns the id key in an index entry, or undefined if `key` is not an entry in either state. */
function idKeyInEntry(key: Key, { before, after }: ReadAndCommitViews): Key | undefined {
  const value = key.startsWith(entryKind) ? (after.get(key) ?? before.get(key)) : undefined;
  return value && key.slice(idKeyOffsetInIndexEntry(key, value));
}

/**
 * Returns a match test that yields undefined when it cannot decide. A commit cannot yield to the
 * event loop, so expressions are not evaluated. If the filter has any, only its other comparisons
 * are checked, and only if no collation affects them.
 */
function quickTestOf(filter: Filter | undefined): (document: Buffer) => boolean | undefined {
  if (filter === undefined) return () => true;
  const isWhole = !hasExpressionOrScript(filter.node);
  const checked = isWhole ? filter : compileFilterNode(cheapPart(filter.node), { now: 0 });
  return (document) => {
    try {
      return checked.matches(document) && (isWhole || undefined);
    } catch (error) {
      if (!isCronosError(error) || error.kind === "internal") throw error;
      return undefined;
    }
  };
}

function cheapPart(node: FilterNode): FilterNode {
  if (node.kind === "and" || node.kind === "or") {
    return { kind: node.kind, filters: node.filters.map(cheapPart) };
  }
  return node.kind === "compare" && isCollationIndependent(node.value) ? node : { kind: "always" };
}

/**
 * Returns a view for reading a bucket's document count. The same row stores the total size, whose
 * changes are not conflicts.
 */
export function conflictViewForCount(view: ConflictCheckedView, bucketId: number): ReadView {
  const affects = (_: Key, { before, after }: ReadAndCommitViews): boolean => {
    return (
      readBucketTotals(before, bucketId).documents !== readBucketTotals(after, bucketId).documents
    );
  };
  return view.forQuery?.({ affects }) ?? view;
}

/**
 * Ignores changes to the multikey and long-key flags of a definition. These flags affect the plans
 * of other transactions, but neither their results nor the entries that they write.
 */
const definitionQuery: TrackedQuery = {
  guidesPlans: true,
  affects(key, { before, after }) {
    return !isSameBucketDefinition(before.get(key), after.get(key));
  },
};

/** Returns a view for reading bucket definitions. */
export function conflictViewForDefinitions(view: ConflictCheckedView): ReadView {
  return view.forQuery?.(definitionQuery) ?? view;
}

/** Returns whether two stored definitions are equal apart from multikey and long-key flags. */
export function isSameBucketDefinition(
  a: Uint8Array | undefined,
  b: Uint8Array | undefined,
): boolean {
  if (a === undefined || b === undefined) return a === b;
  return sameBytes(withoutShape(a), withoutShape(b));
}

function withoutShape(row: Uint8Array): Buffer {
  const bucket = decodeBucket(asBuffer(row), 0, "");
  const indexes = bucket.indexes.map((index) => {
    const fields = index.fields.map(({ path, isDescending }) => {
      return { path, isDescending, isMultikey: false };
    });
    return { ...index, fields, hasLongKeys: false };
  });
  return encodeBucket({ ...bucket, indexes, hasLongIds: false });
}
