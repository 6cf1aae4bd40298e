/**
 * Carries metadata past stages that buffer documents, where it would otherwise be lost (see
 * metadata.ts). If a pipeline reads metadata inside $facet, or the $vectorSearch score after such a
 * stage, it is rewritten to keep the value in a temporary field.
 */
import { areEqual } from "../../bson/compare.ts";
import { bsonDocumentFromFields, isArray, isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { availableMetaKeywords } from "./metadata.ts";
import { parseStages } from "./parse-stages.ts";
import type { StageSpec } from "./parse-stages.ts";

type Specs = readonly StageSpec[];

const bufferingStages = ["$graphLookup", "$lookup", "$setWindowFields", "$sort"];
/** The stages that can preserve the temporary field. */
const fieldPreservingStages = [
  ...bufferingStages,
  ..."$addFields $limit $match $project $set $skip $unset $unwind".split(" "),
];

export function rewriteMetaToTempField(specs: Specs): Specs {
  return availableMetaKeywords(specs[0]).reduce(storeMetaInTempField, specs);
}

function storeMetaInTempField(specs: Specs, meta: string): Specs {
  const rest = specs.slice(1);
  const isNeeded = untilLastUse(rest, meta).some(({ name }) => {
    return name === "$facet" || (meta === "vectorSearchScore" && bufferingStages.includes(name));
  });
  if (!isNeeded) return specs;
  const added = bsonDocumentFromFields({
    $set: new Map([[fieldOf(meta), bsonDocumentFromFields({ $meta: meta })]]),
  });
  return [...specs.slice(0, 1), ...parseStages([added], undefined), ...rewriteMetaUses(rest, meta)];
}

/**
 * Rewrites stages to read the temporary field instead of $meta, and removes the field after its
 * last use.
 */
function rewriteMetaUses(specs: Specs, meta: string): Specs {
  const between = untilLastUse(specs, meta);
  return [
    ...between.map((spec) => ({ ...spec, argument: readingField(spec, meta) })),
    ...parseStages([bsonDocumentFromFields({ $unset: fieldOf(meta) })], undefined),
    ...specs.slice(between.length),
  ];
}

/** Returns the stages up to the last use of the metadata that the temporary field can reach. */
function untilLastUse(specs: Specs, meta: string): Specs {
  const kept = specs.findIndex(({ name }) => !fieldPreservingStages.includes(name));
  const reached = specs.slice(0, kept < 0 ? undefined : kept + 1);
  const last = reached.findLastIndex(({ name, argument }) => {
    return name !== "$unionWith" && has(argument, (value) => isMetaUse(value, meta));
  });
  const between = specs.slice(0, last + 1);
  // Check for references to the whole document, which would expose the temporary metadata field.
  const isShown = between.some(
    ({ name, argument }) => name !== "$facet" && has(argument, isRootVariable),
  );
  return isShown ? [] : between;
}

function readingField({ name, argument }: StageSpec, meta: string): BsonValue {
  if (!isDocument(argument) || isMetaUse(argument, meta)) return replaced(argument, meta);
  const entries = Array.from(argument, ([key, value]): [string, BsonValue] => {
    if (name === "$sort" && isMetaUse(value, meta)) return [fieldOf(meta), -1];
    if (name === "$facet") return [key, rewriteFacetMetaUses(value, meta)];
    // Leave the sub-pipeline of $lookup unchanged, because it has metadata of its own.
    return [key, name === "$lookup" && key === "pipeline" ? value : replaced(value, meta)];
  });
  if (name === "$project" && isInclusion(argument)) entries.push([fieldOf(meta), 1]);
  return new Map(entries);
}

function rewriteFacetMetaUses(stages: BsonValue, meta: string): BsonValue {
  // An invalid pipeline is left unchanged, so that $facet reports the error.
  if (!isArray(stages) || !stages.every(isDocument)) return stages;
  const specs = rewriteMetaUses(parseStages(stages, "$facet"), meta);
  return specs.map(({ name, argument }) => new Map([[name, argument]]));
}

function isInclusion(projection: BsonDocument): boolean {
  return [...projection].some(([key, value]) => {
    return (key !== "_id" || projection.size === 1) && !isExcluded(value);
  });
}

function isExcluded(value: BsonValue): boolean {
  if (!isDocument(value)) return value === false || areEqual(value, 0);
  return [...value].every(([key, each]) => !key.startsWith("$") && isExcluded(each));
}

function replaced(value: BsonValue, meta: string): BsonValue {
  if (isMetaUse(value, meta)) return `$${fieldOf(meta)}`;
  if (isArray(value)) return value.map((each) => replaced(each, meta));
  if (!isDocument(value) || value.has("$literal")) return value;
  return new Map(Array.from(value, ([name, each]) => [name, replaced(each, meta)]));
}

function fieldOf(meta: string): string {
  return `\u0001${meta}`;
}

function isMetaUse(value: BsonValue, meta: string): boolean {
  return isDocument(value) && value.size === 1 && value.get("$meta") === meta;
}

function isRootVariable(value: BsonValue): boolean {
  return value === "$$ROOT" || value === "$$CURRENT";
}

function has(value: BsonValue, test: (value: BsonValue) => boolean): boolean {
  if (test(value)) return true;
  const parts = isDocument(value) ? [...value.values()] : isArray(value) ? value : [];
  return parts.some((each) => has(each, test));
}
