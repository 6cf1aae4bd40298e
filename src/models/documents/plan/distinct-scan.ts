/**
 * Runs distinct() through an index by reading one document for each key of the field. The document
 * is needed because a key does not preserve the type of a number or distinguish null from a missing
 * field.
 */
import type { Key } from "../../../base/key.ts";
import { toDescendingKey, typeSortRanks } from "../../../bson/ordered-key.ts";
import type { PausableIterable } from "../../../mql/steps.ts";
import { valuesAtPath } from "../../../mql/values-at-path.ts";
import { compiledRulesOfBucket } from "../bucket-rules.ts";
import type { CompiledIndexRules } from "../bucket-rules.ts";
import { indexEntryPrefix, idKeyOffsetInIndexEntry } from "../rows.ts";
import { indexAccessPaths } from "./access-path.ts";
import type { AccessPath } from "./access-path.ts";
import { choosePlan } from "./choose-plan.ts";
import type { PlanRequest } from "./choose-plan.ts";
import { collectFilterConditions } from "./conditions.ts";
import { prefixEnd } from "./key-ranges.ts";
import { ROWS_PER_YIELD } from "./competing-sources.ts";
import { rowsPassingEntryChecks, entryFieldOffsets } from "./read-entries.ts";
import { fetchIfMatching } from "./scan.ts";
import type { ScanContext } from "./scan.ts";

/** The maximum number of documents that a scan of arrays remembers. */
const YIELDED_MAX = 100_000;

export interface DistinctPlan {
  readonly path: AccessPath;
  /** The position of the field in the index. */
  readonly at: number;
}

/** Plans a distinct() scan. Returns undefined if no index helps and all matches must be read. */
export function planDistinctScan(request: PlanRequest, field: string): DistinctPlan | undefined {
  const { bucket, filter, collation, context, hint } = request;
  if (collation !== undefined || hint !== undefined) return undefined;
  const conditions = collectFilterConditions(filter, { context });
  const matchesAll = filter.kind === "always";
  const wanted = { conditions, collation, sort: undefined, hasLongIds: bucket.hasLongIds };
  const usable = compiledRulesOfBucket(bucket).indexes.filter((rules) =>
    hasValues(rules, field, matchesAll),
  );
  const { read } = choosePlan(request);
  const paths = usable.flatMap((rules) => {
    // Without a filter, allow a sparse index as if it were hinted, because the documents that it
    // omits have no value to contribute.
    const isHinted = matchesAll && rules.index.partialFilter === undefined;
    return indexAccessPaths(rules, { ...wanted, isHinted }).filter(({ isCovered }) => isCovered);
  });
  if (read.kind === "path" && usable.includes(read.path.rules as CompiledIndexRules))
    paths.push(read.path);
  return paths
    .map((path) => ({ path, at: path.fields.findIndex((each) => each.path === field) }))
    .filter(({ path, at }) => (matchesAll ? at === 0 : path.boundFields > 0))
    .sort((a, b) => a.at - a.path.pointFields - (b.at - b.path.pointFields))[0];
}

/** Whether every value of a matching document is the key of an entry that the query reads. */
function hasValues(
  { index, collation }: CompiledIndexRules,
  field: string,
  matchesAll: boolean,
): boolean {
  const own = index.fields.find(({ path }) => path === field);
  if (own === undefined || collation !== undefined || index.hasLongKeys) return false;
  return !own.isMultikey || (matchesAll && !field.includes("."));
}

/** Yields a subset of the matching documents that covers all distinct values of the field. */
export function scanForDistinctValues(
  plan: DistinctPlan,
  scan: ScanContext,
): PausableIterable<Buffer> {
  const { path, at } = plan;
  // A document supplies all values of its array, so reading it for each would take quadratic time.
  const yielded = path.fields[at]?.isMultikey === true ? new Set<Key>() : undefined;
  return scanWithSeeks(path, scan, {
    after: (row, document, idKey) => {
      if (yielded?.size === YIELDED_MAX) yielded.clear();
      yielded?.add(idKey);
      return boundAfter(row, document, plan);
    },
    skips: yielded && ((idKey) => yielded.has(idKey)),
  });
}

interface Seeks {
  /** Returns the key to seek to after an entry. Without `document`, its document was skipped. */
  readonly after: (row: Key, document: Buffer | undefined, idKey: Key) => Key | undefined;
  readonly skips?: ((idKey: Key) => boolean) | undefined;
}

/** Yields the matches of an index, and seeks after each one. */
export function* scanWithSeeks(
  path: AccessPath,
  scan: ScanContext,
  { after, skips }: Seeks,
): PausableIterable<Buffer> {
  const head = indexEntryPrefix(path.rules?.index.id ?? 0);
  let steps = 0;
  for (const { start, end } of path.order === "reverse" ? path.ranges.toReversed() : path.ranges) {
    if (++steps % ROWS_PER_YIELD === 0) yield undefined;
    const rows = rowsPassingEntryChecks(path, { start: head + start, end: head + end }, scan);
    try {
      for (let step = rows.next(); step.done !== true;) {
        if (++steps % ROWS_PER_YIELD === 0) yield undefined;
        let bound: Key | undefined;
        const row = step.value;
        const idKey = row?.[0].slice(idKeyOffsetInIndexEntry(...row)) ?? "";
        if (row && skips?.(idKey) === true) bound = after(row[0], undefined, idKey);
        else if (row) {
          for (const document of fetchIfMatching(idKey, scan)) {
            yield document;
            if (document) bound = after(row[0], document, idKey);
          }
        }
        step = rows.next(bound);
      }
    } finally {
      rows.return();
    }
  }
}

/**
 * Returns the row key to seek to for the field's next value. Returns undefined if this document
 * does not supply the value of the current key.
 */
function boundAfter(
  row: Key,
  document: Buffer | undefined,
  { path, at }: DistinctPlan,
): Key | undefined {
  const starts = entryFieldOffsets(row, path);
  const { path: field = "", isDescending = false } = path.fields[at] ?? {};
  const first = row.charAt(starts[at] as number);
  const typeClass = (isDescending ? toDescendingKey(first) : first).charCodeAt(0);
  // For a null or undefined key, check that the document really has a value, because a missing
  // field and an empty array have the same keys.
  const isAmbiguous = typeClass === typeSortRanks.null || typeClass === typeSortRanks.undefined;
  if (isAmbiguous && (!document || valuesAtPath(document, field).length === 0)) return undefined;
  return prefixEnd(row.slice(0, starts[at + 1]));
}
