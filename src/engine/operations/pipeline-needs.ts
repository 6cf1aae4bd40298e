/** What an aggregation pipeline reaches beside its own bucket. */
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";

export interface NamedBucket {
  /** Undefined: the namespace of the request. */
  readonly namespace: string | undefined;
  readonly bucket: string;
  readonly isWritten: boolean;
}

/** Stages that name a bucket, with the field of their argument that has the name. */
const namingFields: ReadonlyMap<string, string> = new Map([
  ["$lookup", "from"],
  ["$graphLookup", "from"],
  ["$unionWith", "coll"],
  ["$merge", "into"],
  ["$out", "coll"],
]);
const writingStages: ReadonlySet<string> = new Set(["$merge", "$out"]);
const serverStages: ReadonlySet<string> = new Set([
  "$currentOp",
  "$listLocalSessions",
  "$listSessions",
]);

type Stage = readonly [name: string, argument: BsonValue];

/** All fields at any depth, since stages contain pipelines. */
function stagesIn(value: BsonValue): readonly Stage[] {
  if (isArray(value)) return value.flatMap(stagesIn);
  if (!isDocument(value)) return [];
  return Array.from(value).flatMap((stage) => [stage, ...stagesIn(stage[1])]);
}

export function bucketsInPipeline(pipeline: BsonValue): readonly NamedBucket[] {
  return stagesIn(pipeline).flatMap(([stage, argument]) => {
    const field = namingFields.get(stage);
    if (field === undefined) return [];
    // The name, or a document that has it: {coll, db}, {into: name}, {into: {coll, db}}.
    const named = isDocument(argument) ? argument.get(field) : argument;
    const place = isDocument(named) ? named : argument;
    const bucket = isDocument(named) ? named.get("coll") : named;
    const database = isDocument(place) ? place.get("db") : undefined;
    if (typeof bucket !== "string") return [];
    const namespace = typeof database === "string" ? database : undefined;
    return [{ namespace, bucket, isWritten: writingStages.has(stage) }];
  });
}

/** Whether it lists the clients or sessions of the server. */
export function readsClients(pipeline: BsonValue): boolean {
  return stagesIn(pipeline).some(([name]) => serverStages.has(name));
}

/** What it follows, if it begins with $changeStream: the request's place, or all namespaces. */
export function changesFollowed(pipeline: BsonValue): "here" | "everywhere" | undefined {
  const [first] = isArray(pipeline) ? pipeline : [];
  const options = first !== undefined && isDocument(first) ? first.get("$changeStream") : undefined;
  if (options === undefined) return undefined;
  const all = isDocument(options) ? options.get("allChangesForCluster") : undefined;
  return all === undefined || all === null || all === false ? "here" : "everywhere";
}
