/**
 * Splits grouping stages into two phases: each shard groups its local documents, and the partial
 * groups are then combined. Accumulators that depend on the order or grow with the input are not
 * split.
 */
import { bsonDocumentFromFields } from "../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import type { StageSpec } from "../pipeline/parse-stages.ts";

export interface ShardedGroupStagePlan {
  readonly onShards: BsonDocument;
  readonly combining: BsonArray;
}

const combinedBy: ReadonlyMap<string, string> = new Map([
  ["$avg", "$sum"],
  ["$count", "$sum"],
  ["$max", "$max"],
  ["$min", "$min"],
  ["$sum", "$sum"],
]);

/**
 * Splits a stage that has already been validated. Returns undefined if the stage needs all
 * documents in one process.
 */
export function splitGroupStage({ name, argument }: StageSpec): ShardedGroupStagePlan | undefined {
  if (name === "$group") return split(argument as BsonDocument, []);
  const count = bsonDocumentFromFields({ $sum: 1 });
  if (name === "$sortByCount") {
    const sort = bsonDocumentFromFields({ $sort: bsonDocumentFromFields({ count: -1 }) });
    return split(bsonDocumentFromFields({ _id: argument, count }), [sort]);
  }
  if (name !== "$count") return undefined;
  const named = bsonDocumentFromFields({ $replaceWith: new Map([[argument as string, "$count"]]) });
  return split(bsonDocumentFromFields({ _id: null, count }), [named]);
}

function split(group: BsonDocument, following: BsonArray): ShardedGroupStagePlan | undefined {
  const partial = new Map<string, BsonValue>([["_id", group.get("_id") ?? null]]);
  const combined = new Map<string, BsonValue>([["_id", "$_id"]]);
  const result = new Map(combined);
  /** Adds an accumulator to both phases and returns the field path of its combined value. */
  const add = (operator: string, argument: BsonValue): string => {
    const field = `f${partial.size}`;
    partial.set(field, new Map([[operator, argument]]));
    combined.set(field, new Map([[combinedBy.get(operator) as string, `$${field}`]]));
    return `$${field}`;
  };
  for (const [name, accumulator] of group) {
    if (name === "_id") continue;
    const [[operator, argument] = ["", null]] = accumulator as BsonDocument;
    if (name === "" || !combinedBy.has(operator)) return undefined;
    if (operator !== "$avg") {
      result.set(name, add(operator, argument));
      continue;
    }
    const sum = add("$sum", argument);
    const count = add(
      "$sum",
      bsonDocumentFromFields({ $cond: [bsonDocumentFromFields({ $isNumber: [argument] }), 1, 0] }),
    );
    result.set(
      name,
      bsonDocumentFromFields({
        $cond: [count, bsonDocumentFromFields({ $divide: [sum, count] }), null],
      }),
    );
  }
  const combining = [
    bsonDocumentFromFields({ $group: combined }),
    bsonDocumentFromFields({ $replaceWith: result }),
  ];
  return {
    onShards: bsonDocumentFromFields({ $group: partial }),
    combining: [...combining, ...following],
  };
}
