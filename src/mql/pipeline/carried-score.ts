/**
 * Metadata ends at a stage that holds documents back (metadata.ts). Where a pipeline asks for the
 * score of $vectorSearch after such a stage, the documents carry it there in a temporary field.
 */
import { documentOf, isArray, isDocument } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { parseStages } from "./parse-stages.ts";
import type { StageSpec } from "./parse-stages.ts";

const FIELD = "\u0001vectorSearchScore";
const score = documentOf({ $meta: "vectorSearchScore" });

const holding = ["$graphLookup", "$lookup", "$setWindowFields", "$sort"];
/** Stages that pass on the fields that they do not name. */
const keeping = [...holding, ..."$addFields $limit $match $set $skip $unset $unwind".split(" ")];

export function withCarriedScore(specs: readonly StageSpec[]): readonly StageSpec[] {
  const [first, ...rest] = specs;
  if (first?.name !== "$vectorSearch") return specs;
  const kept = rest.findIndex(({ name }) => !keeping.includes(name));
  const reached = rest.slice(0, kept < 0 ? undefined : kept + 1);
  const last = reached.findLastIndex(({ name, argument }) => {
    return name !== "$unionWith" && has(argument, isScore);
  });
  const between = rest.slice(0, last + 1);
  const isNeeded = between.some(({ name }) => holding.includes(name));
  // A whole document would show the field.
  if (!isNeeded || between.some(({ argument }) => has(argument, isWhole))) return specs;
  const [added, removed] = parseStages(
    [documentOf({ $set: new Map([[FIELD, score]]) }), documentOf({ $unset: FIELD })],
    undefined,
  ) as [StageSpec, StageSpec];
  return [first, added, ...between.map(readingField), removed, ...rest.slice(last + 1)];
}

function readingField(spec: StageSpec): StageSpec {
  const { name, argument } = spec;
  if (name !== "$sort" || !isDocument(argument)) return { ...spec, argument: replaced(argument) };
  const keys = Array.from(argument, (key): [string, BsonValue] => {
    return isScore(key[1]) ? [FIELD, -1] : key;
  });
  return { ...spec, argument: new Map(keys) };
}

function replaced(value: BsonValue): BsonValue {
  if (isScore(value)) return `$${FIELD}`;
  if (isArray(value)) return value.map(replaced);
  if (!isDocument(value)) return value;
  return new Map(Array.from(value, ([name, each]) => [name, replaced(each)]));
}

function isScore(value: BsonValue): boolean {
  return isDocument(value) && value.size === 1 && value.get("$meta") === "vectorSearchScore";
}

function isWhole(value: BsonValue): boolean {
  return value === "$$ROOT" || value === "$$CURRENT";
}

function has(value: BsonValue, test: (value: BsonValue) => boolean): boolean {
  if (test(value)) return true;
  const parts = isDocument(value) ? [...value.values()] : isArray(value) ? value : [];
  return parts.some((each) => has(each, test));
}
