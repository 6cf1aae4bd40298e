/**
 * Runs a $near query by reading its geo index in order of distance.
 *
 * If the other conditions reject most documents, much of that reading is wasted. The query
 * therefore also reads ahead in the sources of those conditions. If one source proves short, the
 * query sorts that source's documents instead.
 */
import { must } from "../../../base/assert.ts";
import type { Key } from "../../../base/key.ts";
import type { Filter } from "../../../mql/filter/filter.ts";
import { isNearCondition, parseNearCondition } from "../../../mql/filter/geo/near-distance.ts";
import { computeYieldingIfSlow } from "../../../mql/pauses.ts";
import type { PausableIterable } from "../../../mql/steps.ts";
import type { CompiledIndexRules } from "../bucket-rules.ts";
import { documentIdKey } from "../bucket-writer.ts";
import { indexEntryPrefix } from "../rows.ts";
import { GeoKeyExtractor } from "../search/geo-keys.ts";
import { nearestDocuments } from "../search/nearest-documents.ts";
import type { GeoNearSearch } from "../search/nearest-documents.ts";
import { indexHasAllMatches } from "./access-path.ts";
import type { QueryRequirements } from "./access-path.ts";
import { ROWS_PER_YIELD } from "./competing-sources.ts";
import type { BucketReadContext } from "./read-entries.ts";
import { searchConditionsOf } from "./search-paths.ts";
import { entriesOfSource, READ_AHEAD_ENTRIES_PER_MISS } from "./source.ts";
import type { CandidateSource } from "./source.ts";

export interface NearPlan {
  readonly kind: "near";
  readonly rules: CompiledIndexRules;
  readonly search: GeoNearSearch;
  /** The candidate sources for the conditions other than $near. */
  readonly others: readonly CandidateSource[];
}

export interface NearQueryContext extends BucketReadContext {
  readonly filter: Filter;
  readonly examine: (idKey: Key) => PausableIterable<Buffer>;
  /** Yields the matching documents of a source. */
  readonly documentsOf: (source: CandidateSource) => PausableIterable<Buffer>;
  readonly sort: (documents: PausableIterable<Buffer>) => PausableIterable<Buffer>;
}

/** Plans a $near query. Returns undefined if there is no $near or no suitable index. */
export function planNearQuery(
  indexes: readonly CompiledIndexRules[],
  wanted: QueryRequirements,
  sourcesOf: (others: QueryRequirements) => readonly CandidateSource[],
): NearPlan | undefined {
  const { conditions } = wanted;
  const node = conditions.searches.find(
    (each) => each.kind === "geo" && isNearCondition(each.shape),
  );
  if (node?.kind !== "geo") return undefined;
  const near = parseNearCondition(node.shape);
  const plans = indexes.flatMap((rules) => {
    const { search: keys, index } = rules;
    if (!(keys instanceof GeoKeyExtractor) || !indexHasAllMatches(rules, wanted)) return [];
    const field = keys.fields.find(({ path }) => path === node.path);
    const reach = field?.space.distanceBoundsFrom(near.origin);
    if (field === undefined || reach === undefined) return [];
    const own = keys.prefixesFor(field, searchConditionsOf(wanted));
    const heads = own.map((head) => indexEntryPrefix(index.id) + head);
    return { rules, search: { field, heads, near, reach } };
  });
  // Prefer an index with several key prefixes, since it also uses conditions on other fields.
  const best = plans.find(({ search }) => search.heads.length > 1) ?? plans[0];
  if (best === undefined) return undefined;
  const searches = conditions.searches.filter((each) => each !== node);
  const others = sourcesOf({ ...wanted, conditions: { ...conditions, searches } });
  return { kind: "near", ...best, others };
}

export function* documentsByDistance(
  plan: NearPlan,
  context: NearQueryContext,
): PausableIterable<Buffer> {
  const { filter } = context;
  let credit = 0;
  function* examine(idKey: Key): PausableIterable<Buffer> {
    let isMatch = false;
    for (const step of context.examine(idKey)) {
      isMatch ||= step !== undefined;
      yield step;
    }
    if (!isMatch) credit += READ_AHEAD_ENTRIES_PER_MISS;
  }
  const lanes = plan.others.map((source) => {
    return { source, entries: entriesOfSource(source, context)[Symbol.iterator]() };
  });
  let shortest: CandidateSource | undefined;
  let last: Buffer | undefined;
  try {
    const scan = { ...context, examine, distanceOf: must(filter.distance) };
    for (const document of nearestDocuments(plan.search, scan)) {
      last = document ?? last;
      yield document;
      for (; credit > 0 && shortest === undefined && lanes.length > 0; credit--) {
        shortest = lanes.find(({ entries }) => entries.next().done === true)?.source;
        if (credit % ROWS_PER_YIELD === 0) yield undefined;
      }
      if (shortest !== undefined) break;
    }
  } finally {
    for (const { entries } of lanes) entries.return?.();
  }
  if (shortest !== undefined)
    yield* context.sort(after(last, context.documentsOf(shortest), filter));
}

/** Yields the documents that nearestDocuments() would return after `last`. */
function* after(
  last: Buffer | undefined,
  documents: PausableIterable<Buffer>,
  filter: Filter,
): PausableIterable<Buffer> {
  if (last === undefined) return yield* documents;
  const distanceOf = (document: Buffer): number => filter.distance?.(document) ?? 0;
  const distance = yield* computeYieldingIfSlow(distanceOf, last);
  const idKey = documentIdKey(last);
  const isLater = (document: Buffer): boolean => {
    const own = distanceOf(document);
    return own > distance || (own === distance && documentIdKey(document) > idKey);
  };
  for (const document of documents) {
    yield document && (yield* computeYieldingIfSlow(isLater, document)) ? document : undefined;
  }
}
