/**
 * Chooses how documents are found. Access paths are compared by reading: all begin at the same
 * time, and the one that ends first has the fewest entries. That costs as much as the best one, up
 * to a limit; above it, the path with more conditions is chosen.
 *
 * With a sort, a path in its order is chosen, unless there are so few documents that sorting them
 * costs less than reading on until enough have matched.
 */
import { orderedKey } from "../../../bson/ordered-key.ts";
import { isArray, isDocument } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import type { FilterNode } from "../../../mql/filter/filter-node.ts";
import type { Collation } from "../../../mql/collation.ts";
import type { SortField } from "../../../mql/sort-order.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { rulesOf } from "../bucket-rules.ts";
import type { Bucket } from "../bucket.ts";
import { documentsHead, entriesHead, ID_KEY_BYTES_MAX, shortKey } from "../rows.ts";
import { indexPath, primaryPath } from "./access-path.ts";
import type { AccessPath, Wanted } from "./access-path.ts";
import { conditionsOf } from "./conditions.ts";
import type { ReadPlan } from "./scan.ts";

/** Entries of each way that are read to compare them. */
const COMPARED_MAX = 200;
/** So many documents are sorted rather than read in order, when only some are wanted. */
const SORTED_MAX = 200;
/** Parts of an "or" that are looked for one by one. */
const PARTS_MAX = 100;

export interface PlanRequest {
  readonly bucket: Bucket;
  readonly view: ReadView;
  readonly filter: FilterNode;
  readonly collation: Collation | undefined;
  readonly sort?: readonly SortField[] | undefined;
  /** How many documents are wanted, as far as that is known. */
  readonly limit?: number | undefined;
  /** The name of the index that must be used; "$natural": none. */
  readonly hint?: string | undefined;
  /** With "$natural": from the last document to the first. */
  readonly isReversed?: boolean | undefined;
  /** Only the number of documents is wanted. */
  readonly isCount?: boolean | undefined;
}

export interface Plan {
  readonly read: ReadPlan;
  /** Documents come in the order of the sort. */
  readonly isSorted: boolean;
  /** Ways that were not taken. */
  readonly rejected: readonly AccessPath[];
}

export function choosePlan(request: PlanRequest): Plan {
  const { bucket, filter, sort, collation, hint } = request;
  const id = hint === undefined ? idIn(filter, collation !== undefined) : undefined;
  if (id !== undefined) {
    const idKey = shortKey(orderedKey(id), ID_KEY_BYTES_MAX);
    return { read: { kind: "document", idKey }, isSorted: true, rejected: [] };
  }
  const conditions = conditionsOf(filter);
  const { hasLongIds } = bucket;
  const isHinted = hint !== undefined;
  const wanted: Wanted = { conditions, sort, collation, hasLongIds, isHinted };
  const primary = primaryPath(wanted);
  if (hint === "$natural") {
    const order = request.isReversed === true ? "reverse" : undefined;
    return { ...planOf({ ...primary, order }, []), isSorted: false };
  }
  if (hint === "_id_") return planOf(primary, []);
  if (primary.pointFields === 1 && hint === undefined) return planOf(primary, []);
  const paths = rulesOf(bucket).indexes
    .filter(({ index }) => hint === undefined || index.name === hint)
    .map((rules) => indexPath(rules, wanted))
    .filter((path) => path !== undefined);
  if (hint !== undefined) return planOf(paths[0] ?? primary, []);
  const bound = [primary, ...paths].filter(({ boundFields }) => boundFields > 0);
  const covered = request.isCount === true ? bound.find(({ isCovered }) => isCovered) : undefined;
  if (covered !== undefined) return planOf(covered, bound.filter((each) => each !== covered));
  const ordered = [primary, ...paths].filter(({ order }) => order !== undefined);
  const union = bound.length === 0 ? unionOf(request, wanted) : undefined;
  if (union !== undefined && ordered.length === 0) {
    return { read: { kind: "union", paths: union }, isSorted: false, rejected: [] };
  }
  const short = shortestOf(bound, request);
  const best = short ?? mostBound(bound);
  const inOrder = bestOrdered(ordered, request);
  const chosen = inOrder === undefined || isFew(best, request) ? best : inOrder;
  const path = chosen ?? inOrder ?? primary;
  const isAll = request.limit === undefined || (sort !== undefined && path.order === undefined);
  const other = short === undefined && isAll ? otherWay(path, bound) : undefined;
  if (other !== undefined && path.order === undefined) {
    const read = { kind: "intersection", paths: [path, other] } as const;
    return { read, isSorted: false, rejected: [] };
  }
  return planOf(path, bound.filter((each) => each !== path));
}

/** The only _id that documents can have which match. */
function idIn(filter: FilterNode, hasCollation: boolean): BsonValue | undefined {
  if (filter.kind === "and") {
    for (const each of filter.filters) {
      const id = idIn(each, hasCollation);
      if (id !== undefined) return id;
    }
  }
  if (filter.kind !== "compare" || filter.operator !== "eq" || filter.path !== "_id") {
    return undefined;
  }
  const { value } = filter;
  const isPlain = !hasCollation || (typeof value !== "string" && !isDocument(value));
  return isPlain && !isArray(value) ? value : undefined;
}

function planOf(path: AccessPath, rejected: readonly AccessPath[]): Plan {
  return { read: { kind: "path", path }, isSorted: path.order !== undefined, rejected };
}

/** Of the ways in order the one with the most conditions. */
function bestOrdered(
  paths: readonly AccessPath[],
  { limit }: PlanRequest,
): AccessPath | undefined {
  const [best] = paths.toSorted((a, b) => b.boundFields - a.boundFields);
  // Without conditions and a limit all documents are read, which is faster without an index.
  const isUseful = best?.rules === undefined || best.boundFields > 0 || limit !== undefined;
  return isUseful ? best : undefined;
}

/** Whether a way leads to so few documents that they can be sorted. */
function isFew(path: AccessPath | undefined, { view, bucket }: PlanRequest): boolean {
  if (path === undefined) return false;
  if (path.order !== undefined) return true;
  let count = 0;
  for (const _ of entriesOn(path, view, bucket)) if (++count > SORTED_MAX) return false;
  return true;
}

/** The way with the fewest entries; undefined: all have many. */
function shortestOf(
  paths: readonly AccessPath[],
  { view, bucket }: PlanRequest,
): AccessPath | undefined {
  const unique = paths.find(({ rules, pointFields, ranges }) => {
    const { isUnique = false, fields = [] } = rules?.index ?? {};
    return isUnique && pointFields === fields.length && ranges.length === 1;
  });
  if (paths.length < 2 || unique !== undefined) return unique ?? paths[0];
  const running = paths.map((path) => ({
    path,
    entries: entriesOn(path, view, bucket)[Symbol.iterator](),
  }));
  try {
    for (let count = 0; count < COMPARED_MAX; count++) {
      for (const { path, entries } of running) if (entries.next().done === true) return path;
    }
  } finally {
    for (const { entries } of running) entries.return?.(undefined);
  }
  return undefined;
}

/** The way with the most conditions. */
function mostBound(paths: readonly AccessPath[]): AccessPath | undefined {
  return paths.toSorted((a, b) => {
    return b.pointFields - a.pointFields || b.boundFields - a.boundFields;
  })[0];
}

/** An index that has a condition which the path does not use. */
function otherWay(path: AccessPath, bound: readonly AccessPath[]): AccessPath | undefined {
  if (path.rules === undefined) return undefined;
  const used = path.rules.index.fields.slice(0, path.boundFields).map((field) => field.path);
  return mostBound(bound.filter(({ rules }) => {
    const first = rules?.index.fields[0]?.path;
    return first !== undefined && !used.includes(first);
  }));
}

function* entriesOn(
  { rules, ranges }: AccessPath,
  view: ReadView,
  bucket: Bucket,
): Generator<undefined> {
  const head = rules === undefined ? documentsHead(bucket.id) : entriesHead(rules.index.id);
  for (const { start, end } of ranges) {
    for (const _ of view.range(head + start, head + end)) yield undefined;
  }
}

/** A way for each part of an "or"; undefined: some part has none. */
function unionOf(request: PlanRequest, wanted: Wanted): readonly AccessPath[] | undefined {
  const { bucket, collation } = request;
  for (const parts of wanted.conditions.choices) {
    if (parts.length > PARTS_MAX) continue;
    const paths = parts.map((part) => {
      const own = { ...wanted, conditions: conditionsOf(part), sort: undefined, collation };
      const indexed = rulesOf(bucket).indexes.map((each) => indexPath(each, own));
      const all = [primaryPath(own), ...indexed];
      const bound = all.filter((path) => path !== undefined && path.boundFields > 0);
      const found = bound as readonly AccessPath[];
      return shortestOf(found, request) ?? mostBound(found);
    });
    if (paths.every((path) => path !== undefined)) return paths;
  }
  return undefined;
}
