/** Buckets that an aggregation pipeline names beside its own: rules for users are about them. */
import { isNested } from "../../bson/compare.ts";
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";

export interface NamedBucket {
  /** Undefined: that of the request. */
  readonly namespace: string | undefined;
  readonly bucket: string;
  readonly isWritten: boolean;
}

/** Stages that name a bucket, with the field of their argument that does. */
const namingFields: ReadonlyMap<string, string> = new Map([
  ["$lookup", "from"],
  ["$graphLookup", "from"],
  ["$unionWith", "coll"],
  ["$merge", "into"],
  ["$out", "coll"],
]);
const writingStages: ReadonlySet<string> = new Set(["$merge", "$out"]);

/** Looks at everything in the pipeline, also at pipelines within stages. */
export function bucketsInPipeline(value: BsonValue): readonly NamedBucket[] {
  if (isArray(value)) return value.filter(isNested).flatMap(bucketsInPipeline);
  if (!isDocument(value)) return [];
  return Array.from(value).flatMap(([stage, argument]) => {
    const field = namingFields.get(stage);
    const own = field === undefined ? [] : bucketNamed(stage, argument, field);
    return [...own, ...bucketsInPipeline(argument)];
  });
}

/** The name, or a document that has it: {coll, db}, {into: name}, {into: {coll, db}}. */
function bucketNamed(stage: string, argument: BsonValue, field: string): readonly NamedBucket[] {
  const named = isDocument(argument) ? argument.get(field) : argument;
  const place = isDocument(named) ? named : argument;
  const bucket = isDocument(named) ? named.get("coll") : named;
  const namespace = isDocument(place) ? place.get("db") : undefined;
  if (typeof bucket !== "string") return [];
  return [
    {
      namespace: typeof namespace === "string" ? namespace : undefined,
      bucket,
      isWritten: writingStages.has(stage),
    },
  ];
}
