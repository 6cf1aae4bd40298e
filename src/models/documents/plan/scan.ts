/**
 * Reads the documents that a plan leads to, in steps. Entries of indexes are read first, then their
 * documents; the filter is checked on each.
 */
import { asBuffer } from "../../../base/as-buffer.ts";
import type { Key } from "../../../base/key.ts";
import type { Filter } from "../../../mql/filter/filter.ts";
import type { Steps } from "../../../mql/steps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { documentsHead, entriesHead, HEAD_BYTES, idKeyAt } from "../rows.ts";
import type { AccessPath } from "./access-path.ts";
import { commonIds } from "./common-ids.ts";

/** Rows that are read before others have a turn: well below a millisecond. */
const STEP_ROWS = 128;

/** What was read, for explain. */
export interface ReadCounts {
  keys: number;
  documents: number;
}

export interface Scan {
  readonly view: ReadView;
  readonly bucketId: number;
  /** Undefined: all documents match. */
  readonly filter: Filter | undefined;
  readonly counts: ReadCounts;
}

/**
 * A plan: one document, one way, several whose documents are united, or two that lead to the
 * documents that are wanted, and to others.
 */
export type ReadPlan =
  | { readonly kind: "document"; readonly idKey: Key }
  | { readonly kind: "path"; readonly path: AccessPath }
  | { readonly kind: "union"; readonly paths: readonly AccessPath[] }
  | { readonly kind: "intersection"; readonly paths: readonly [AccessPath, AccessPath] };

/** The documents, each once. */
export function documentsOf(plan: ReadPlan, scan: Scan): Steps<Buffer> {
  return plan.kind === "document" ? oneDocument(plan.idKey, scan) : onPaths(plan, scan);
}

function oneDocument(idKey: Key, { view, bucketId, filter, counts }: Scan): readonly Buffer[] {
  const value = view.get(documentsHead(bucketId) + idKey);
  if (value === undefined) return [];
  counts.keys++;
  counts.documents++;
  const document = asBuffer(value);
  return filter?.matches(document) === false ? [] : [document];
}

function* onPaths(plan: Exclude<ReadPlan, { kind: "document" }>, scan: Scan): Steps<Buffer> {
  if (plan.kind === "intersection") {
    const [first, second] = plan.paths.map((path) => idKeysOf(path, scan.view, scan.counts));
    const ids = commonIds(first as Steps<Key>, second as Steps<Key>);
    yield* documentsWith(ids, scan, plan.paths[0].hasDoubles ? new Set() : undefined);
    return;
  }
  const paths = plan.kind === "path" ? [plan.path] : plan.paths;
  const hasDoubles = plan.kind === "union" || plan.path.hasDoubles;
  const seen = hasDoubles ? new Set<Key>() : undefined;
  for (const path of paths) {
    if (path.rules === undefined) yield* throughDocuments(path, scan, seen);
    else yield* documentsWith(idKeysOf(path, scan.view, scan.counts), scan, seen);
  }
}

function* throughDocuments(
  { ranges, order }: AccessPath,
  { view, bucketId, filter, counts }: Scan,
  seen: Set<Key> | undefined,
): Steps<Buffer> {
  const head = documentsHead(bucketId);
  const reverse = order === "reverse";
  for (const { start, end } of reverse ? ranges.toReversed() : ranges) {
    for (const [row, value] of view.range(head + start, head + end, { reverse })) {
      if (++counts.documents % STEP_ROWS === 0) yield undefined;
      const document = asBuffer(value);
      if (filter?.matches(document) === false) continue;
      if (seen !== undefined) {
        const idKey = row.slice(HEAD_BYTES);
        if (seen.has(idKey)) continue;
        seen.add(idKey);
      }
      yield document;
    }
  }
}

function* documentsWith(
  ids: Steps<Key>,
  { view, bucketId, filter, counts }: Scan,
  seen: Set<Key> | undefined,
): Steps<Buffer> {
  const head = documentsHead(bucketId);
  for (const idKey of ids) {
    if (idKey === undefined) {
      yield undefined;
      continue;
    }
    if (seen !== undefined) {
      if (seen.has(idKey)) continue;
      seen.add(idKey);
    }
    const value = view.get(head + idKey);
    if (value === undefined) continue;
    counts.documents++;
    const document = asBuffer(value);
    if (filter?.matches(document) !== false) yield document;
  }
}

/** The id keys in the entries of an index, in the order of the plan. */
export function* idKeysOf(
  { rules, ranges, order }: AccessPath,
  view: ReadView,
  counts: ReadCounts,
): Steps<Key> {
  const head = entriesHead(rules?.index.id ?? 0);
  const reverse = order === "reverse";
  for (const { start, end } of reverse ? ranges.toReversed() : ranges) {
    for (const [row, value] of view.range(head + start, head + end, { reverse })) {
      if (++counts.keys % STEP_ROWS === 0) yield undefined;
      yield row.slice(idKeyAt(row, value));
    }
  }
}

/** The id keys on a path, each once. No document is looked at. */
export function* idKeysOn(path: AccessPath, scan: Scan): Steps<Key> {
  const { view, bucketId, counts } = scan;
  if (path.rules === undefined) {
    const head = documentsHead(bucketId);
    for (const { start, end } of path.ranges) {
      for (const [row] of view.range(head + start, head + end)) {
        if (++counts.keys % STEP_ROWS === 0) yield undefined;
        yield row.slice(HEAD_BYTES);
      }
    }
    return;
  }
  const seen = path.hasDoubles ? new Set<Key>() : undefined;
  for (const idKey of idKeysOf(path, view, counts)) {
    if (idKey !== undefined && seen !== undefined) {
      if (seen.has(idKey)) continue;
      seen.add(idKey);
    }
    yield idKey;
  }
}
