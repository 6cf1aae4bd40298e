/** Finds the filters in a pipeline that is not validated yet, including those of its sub-pipelines. */
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";

export interface PipelineFilter {
  readonly filter: BsonDocument;
  /** The collection whose indexes the filter may use. */
  readonly collection: string | undefined;
  /** The variables that the enclosing $lookup stages define. */
  readonly variables?: readonly string[];
}

/** The option of each stage that holds a filter. */
const filterOptions: ReadonlyMap<string, string> = new Map([
  ["$geoNear", "query"],
  ["$graphLookup", "restrictSearchWithMatch"],
  ["$vectorSearch", "filter"],
]);

/** The option of each stage that names the collection that it reads. */
const collectionOptions: ReadonlyMap<string, string> = new Map([
  ["$graphLookup", "from"],
  ["$lookup", "from"],
  ["$unionWith", "coll"],
]);

/** Adds the names of the other collections that the stages read to `sources`. */
export function filtersInPipeline(
  pipeline: BsonValue | undefined,
  collection: string | undefined,
  sources = new Set<string>(),
): readonly PipelineFilter[] {
  if (pipeline === undefined || !isArray(pipeline)) return [];
  const filters: PipelineFilter[] = [];
  for (const stage of pipeline) {
    if (!isDocument(stage)) continue;
    for (const [name, argument] of stage) {
      if (name === "$unionWith" && typeof argument === "string") sources.add(argument);
      if (!isDocument(argument)) continue;
      for (const found of filtersInStage([name, argument], collection, sources))
        filters.push(found);
    }
  }
  return filters;
}

function filtersInStage(
  [name, argument]: readonly [string, BsonDocument],
  input: string | undefined,
  sources: Set<string>,
): readonly PipelineFilter[] {
  if (name === "$match") return [{ filter: argument, collection: input }];
  if (name === "$facet")
    return [...argument.values()].flatMap((facet) => filtersInPipeline(facet, undefined, sources));
  const collectionOption = collectionOptions.get(name);
  const source = collectionOption === undefined ? input : argument.get(collectionOption);
  const collection = typeof source === "string" ? source : undefined;
  if (collection !== undefined) sources.add(collection);
  const filterOption = filterOptions.get(name);
  if (filterOption !== undefined) {
    const filter = argument.get(filterOption);
    return filter !== undefined && isDocument(filter) ? [{ filter, collection }] : [];
  }
  if (collectionOption === undefined) return [];
  const inner = filtersInPipeline(argument.get("pipeline"), collection, sources);
  const defined = argument.get("let");
  if (!isDocument(defined)) return inner;
  return inner.map((each) => ({
    ...each,
    variables: [...defined.keys(), ...(each.variables ?? [])],
  }));
}
