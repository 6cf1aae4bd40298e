/**
 * Splits a find on a divided collection into a request for each shard and a function that merges
 * the results.
 */
import { areEqual } from "../../bson/compare.ts";
import { bsonDocumentFromFields, isDocument } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { compileProjection } from "../compile-projection.ts";
import { compileSort } from "../compile-sort.ts";
import { compileFilter } from "../filter/compile-filter.ts";
import type { FilterNode } from "../filter/filter-node.ts";
import { mapDocuments } from "../pipeline/each-document.ts";
import { topLevelFieldName } from "../pipeline/filter-fields.ts";
import type { QueryContext } from "../query-context.ts";
import { skipAndLimit } from "../steps.ts";
import type { PausableIterable } from "../steps.ts";
import { mergeShardResults } from "./merge-shard-results.ts";

export interface ShardFindRequest {
  readonly filter?: BsonDocument | undefined;
  readonly sort?: BsonDocument | undefined;
  readonly projection?: BsonDocument | undefined;
  readonly limit?: number | undefined;
}

export interface CrossShardFindRequest extends ShardFindRequest {
  readonly skip?: number | undefined;
  /** The only top-level fields that the caller reads. This is an alternative to `projection`. */
  readonly fields?: ReadonlySet<string> | undefined;
}

export interface ShardedFindPlan {
  /** The request for each shard. */
  readonly part: ShardFindRequest;
  /** The parsed filter, from which ShardKey.slotsOf() selects the hash slots to query. */
  readonly filter: FilterNode;
  readonly merge: (parts: readonly PausableIterable<Buffer>[]) => PausableIterable<Buffer>;
}

const byDistance = bsonDocumentFromFields({
  distance: bsonDocumentFromFields({ $meta: "geoNearDistance" }),
});

export function planShardedFind(find: CrossShardFindRequest, query: QueryContext): ShardedFindPlan {
  const { skip = 0, limit, fields } = find;
  const filter = compileFilter(find.filter ?? new Map(), query);
  const context = { ...query, filter };
  const natural = find.sort?.get("$natural");
  const spec = find.sort?.size ? find.sort : filter.distance && byDistance;
  const sort = natural === undefined ? spec : undefined;
  const order = sort && compileSort(sort, context);
  const isReversed = natural !== undefined && areEqual(natural, -1);
  const wanted = find.projection?.size ? find.projection : undefined;
  const projection = wanted && compileProjection(wanted, context);
  // Let the shards apply the projection only if there is no sort and it leaves _id alone, because
  // merging their results needs the sort keys and the _id.
  const isPushed = order === undefined && wanted?.has("_id") === false;
  return {
    part: {
      filter: find.filter,
      sort: find.sort,
      projection: isPushed ? wanted : fields && projectionOf(fields, sort),
      limit: limit && Math.min(limit + skip, Number.MAX_SAFE_INTEGER),
    },
    filter: filter.node,
    merge: (parts) => {
      const documents = skipAndLimit(mergeShardResults(parts, { order, isReversed }), skip, limit);
      if (projection === undefined || isPushed) return documents;
      return mapDocuments(documents, (document) => projection.apply(document));
    },
  };
}

/**
 * Returns a projection that keeps `fields` and the sort fields, or undefined if whole documents are
 * needed.
 */
function projectionOf(
  fields: ReadonlySet<string>,
  sort: BsonDocument = new Map(),
): BsonDocument | undefined {
  const names = ["_id", ...fields, ...Array.from(sort.keys(), topLevelFieldName)];
  const hasMetadata = [...sort.values()].some(isDocument);
  if (hasMetadata || names.some((name) => /^$|^\$|[.\0]/.test(name))) return undefined;
  return new Map(names.map((name) => [name, 1]));
}
