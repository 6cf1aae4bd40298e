/**
 * Moves each $match as early in the pipeline as possible without changing the result. Fewer
 * documents then pass through the other stages, and a leading $match can use an index. The
 * conditions of a filter are moved separately.
 */
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { isFilterPrepared, parseFilter } from "../filter/parse-filter.ts";
import { isRandom } from "../filter/random-conditions.ts";
import { fieldsReadByFilter } from "./filter-fields.ts";
import type { StageSpec } from "./parse-stages.ts";
import type { Stage } from "./stage.ts";

/**
 * A parsed stage with its compiled form. `stage` is absent for a rewritten $match that has not been
 * compiled yet.
 */
export interface PlannedStage extends StageSpec {
  readonly stage?: Stage;
}

/** Conditions that were moved to the same position and will form one $match. */
interface Conditions {
  readonly match: StageSpec;
  readonly filters: BsonDocument[];
}

export function moveMatchesEarlier(stages: readonly PlannedStage[]): readonly PlannedStage[] {
  const result: (PlannedStage | Conditions)[] = [];
  for (const each of stages) {
    if (each.name !== "$match") result.push(each);
    else
      for (const part of partsOf(each.argument as BsonDocument))
        insertCondition(part, each, result);
  }
  return result.map((each) => {
    if (!("match" in each)) return each;
    const { name, rule } = each.match;
    return { name, rule, argument: preparedFilterOf(each) ?? andFilters(each.filters) };
  });
}

/** Returns the original filter if it is prepared and its conditions have stayed together. */
function preparedFilterOf({ match, filters }: Conditions): BsonDocument | undefined {
  const original = match.argument as BsonDocument;
  if (!isFilterPrepared(original) || original.size !== filters.length) return undefined;
  const isWhole = [...original].every(([name, value], at) => filters[at]?.get(name) === value);
  return isWhole ? original : undefined;
}

export function andFilters(filters: readonly BsonDocument[]): BsonDocument {
  const [first] = filters;
  return filters.length === 1 && first !== undefined ? first : new Map([["$and", filters]]);
}

function insertCondition(
  part: BsonDocument,
  match: StageSpec,
  stages: (PlannedStage | Conditions)[],
): void {
  const fields = fieldsReadByFilter(parseFilter(part));
  let at = stages.length;
  // A random condition must stay at its original position.
  const first = isRandom(part) ? at : 0;
  while (at > first) {
    const before = stages[at - 1] as PlannedStage | Conditions;
    // An expression must not move before other conditions, because it may throw for documents that
    // they filter out.
    if ("match" in before ? fields === undefined : !canMoveBefore(before, fields)) break;
    at--;
  }
  const neighbour = [stages[at - 1], stages[at]].find(
    (each) => each !== undefined && "match" in each,
  );
  if (neighbour !== undefined && "match" in neighbour) neighbour.filters.push(part);
  else stages.splice(at, 0, { match, filters: [part] });
}

/**
 * Returns whether a condition can move before a stage. `fields` holds the fields that it reads, or
 * is undefined if they are unknown.
 */
function canMoveBefore(
  { name, stage }: PlannedStage,
  fields: ReadonlySet<string> | undefined,
): boolean {
  if (fields === undefined) return name === "$sort";
  return stage?.passes !== undefined && [...fields].every((field) => stage.passes?.(field));
}

/** Splits a filter into separate conditions that must all match. */
function partsOf(filter: BsonDocument): readonly BsonDocument[] {
  // The results of preparing a large filter are found by its identity.
  if (filter.size === 1 && !filter.has("$and")) return [filter];
  return [...filter].flatMap(([name, value]) => {
    const isList = name === "$and" && isArray(value);
    return isList ? value.filter(isDocument).flatMap(partsOf) : [new Map([[name, value]])];
  });
}
