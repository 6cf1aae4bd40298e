/**
 * Views for reading documents in an interactive transaction. Through them, another transaction's
 * write conflicts only if it can change what the reader has learnt: see shard/query-reads.ts.
 * Outside of a transaction they are the views that they were given.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { filterOf } from "../../mql/filter/compile-filter.ts";
import type { Filter } from "../../mql/filter/filter.ts";
import type { FilterNode } from "../../mql/filter/filter-node.ts";
import { sameBytes } from "../../shard/read-refresh.ts";
import type { CheckedView, Query, QueryStates } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { decodeBucket, encodeBucket } from "./bucket.ts";
import { figuresOf } from "./figures.ts";
import { isPlain } from "./plan/key-ranges.ts";
import { documentsHead, entriesHead, HEAD_BYTES, idKeyAt, rangeOf } from "./rows.ts";

export interface FilteredRead {
  readonly bucketId: number;
  /** Undefined: all documents match. */
  readonly filter: Filter | undefined;
  /** The reader learns only how many documents match. */
  readonly isCount?: boolean | undefined;
}

const entryKind = entriesHead(0).slice(0, 2);

/** For finding the documents of a bucket that match a filter, by any plan. */
export function viewForFilter(view: CheckedView, read: FilteredRead): ReadView {
  if (view.forQuery === undefined) return view;
  const { bucketId, filter, isCount = false } = read;
  const head = documentsHead(bucketId);
  let mayMatch: ((document: Buffer) => boolean | undefined) | undefined;
  const affects = (key: Key, states: QueryStates): boolean => {
    const idKey = key.startsWith(head) ? key.slice(HEAD_BYTES) : idKeyInEntry(key, states);
    if (idKey === undefined) return !key.startsWith(entryKind);
    const before = states.before.get(head + idKey);
    const after = states.after.get(head + idKey);
    if (sameBytes(before, after)) return false;
    const test = (mayMatch ??= quickTestOf(filter));
    const [did, does] = [before, after].map((row) => row !== undefined && test(asBuffer(row)));
    return isCount ? did === undefined || did !== does : did !== false || does !== false;
  };
  return view.forQuery({ affects, scope: rangeOf(head) });
}

/** Undefined: it is no entry, or one that came and went. */
function idKeyInEntry(key: Key, { before, after }: QueryStates): Key | undefined {
  const value = key.startsWith(entryKind) ? (after.get(key) ?? before.get(key)) : undefined;
  return value && key.slice(idKeyAt(key, value));
}

/**
 * Whether a document matches; undefined: not known. A commit cannot pause, so it runs no
 * expressions: it checks the conditions beside them, and only those that no collation affects.
 */
function quickTestOf(filter: Filter | undefined): (document: Buffer) => boolean | undefined {
  if (filter === undefined) return () => true;
  const isWhole = !isCostly(filter.node);
  const checked = isWhole ? filter : filterOf(cheapPart(filter.node), { now: 0 });
  return (document) => {
    try {
      return checked.matches(document) && (isWhole || undefined);
    } catch (error) {
      if (!isCronosError(error) || error.kind === "internal") throw error;
      return undefined;
    }
  };
}

function isCostly(node: FilterNode): boolean {
  if ("filters" in node) return node.filters.some(isCostly);
  return node.kind === "expression" || node.kind === "script";
}

function cheapPart(node: FilterNode): FilterNode {
  if (node.kind === "and" || node.kind === "or") {
    return { kind: node.kind, filters: node.filters.map(cheapPart) };
  }
  return node.kind === "compare" && isPlain(node.value) ? node : { kind: "always" };
}

/** For the number of all documents of a bucket, which is stored with their bytes. */
export function viewForCount(view: CheckedView, bucketId: number): ReadView {
  const affects = (_: Key, { before, after }: QueryStates): boolean => {
    return figuresOf(before, bucketId).documents !== figuresOf(after, bucketId).documents;
  };
  return view.forQuery?.({ affects }) ?? view;
}

/**
 * A writer notes in the definition that an index has met an array or a long key. That concerns the
 * plans of others, but neither their results nor their entries.
 */
const definitionQuery: Query = {
  guidesPlans: true,
  affects(key, { before, after }) {
    return !isSameDefinition(before.get(key), after.get(key));
  },
};

/** For the definitions of buckets. */
export function viewForDefinitions(view: CheckedView): ReadView {
  return view.forQuery?.(definitionQuery) ?? view;
}

/** Whether two rows differ at most in the arrays and long keys that writers have noted. */
export function isSameDefinition(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  return sameBytes(withoutShape(a), withoutShape(b));
}

function withoutShape(row: Uint8Array | undefined): Buffer | undefined {
  if (row === undefined) return undefined;
  const bucket = decodeBucket(asBuffer(row), 0, "");
  const indexes = bucket.indexes.map((index) => {
    const fields = index.fields.map(({ path, isDescending }) => {
      return { path, isDescending, isMultikey: false };
    });
    return { ...index, fields, hasLongKeys: false };
  });
  return encodeBucket({ ...bucket, indexes, hasLongIds: false });
}
