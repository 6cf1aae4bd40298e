/** Finds the resources that an aggregation pipeline accesses besides its own bucket. */
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";

export interface PipelineBucketReference {
  /** The bucket's namespace, or undefined for the request's namespace. */
  readonly namespace: string | undefined;
  readonly bucket: string;
  readonly isWritten: boolean;
}

/** Maps each stage that refers to a bucket to the field that holds the bucket's name. */
const bucketFieldByStage: ReadonlyMap<string, string> = new Map([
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

/** Finds the named stages at any depth, because stages can contain pipelines. */
function stagesIn(pipeline: BsonValue, names: Pick<ReadonlySet<string>, "has">): readonly Stage[] {
  const stages: Stage[] = [];
  const visit = (value: BsonValue): void => {
    if (isArray(value)) value.forEach(visit);
    if (!isDocument(value)) return;
    for (const [name, argument] of value) {
      if (names.has(name)) stages.push([name, argument]);
      visit(argument);
    }
  };
  visit(pipeline);
  return stages;
}

export function bucketsInPipeline(pipeline: BsonValue): readonly PipelineBucketReference[] {
  return stagesIn(pipeline, bucketFieldByStage).flatMap(([stage, argument]) => {
    const field = bucketFieldByStage.get(stage);
    if (field === undefined) return [];
    // The argument is a name, or one of {coll, db}, {into: name} and {into: {coll, db}}.
    const named = isDocument(argument) ? argument.get(field) : argument;
    const location = isDocument(named) ? named : argument;
    const bucket = isDocument(named) ? named.get("coll") : named;
    const database = isDocument(location) ? location.get("db") : undefined;
    if (typeof bucket !== "string") return [];
    const namespace = typeof database === "string" ? database : undefined;
    return [{ namespace, bucket, isWritten: writingStages.has(stage) }];
  });
}

/** Returns true if the pipeline lists the server's clients or sessions. */
export function pipelineListsClients(pipeline: BsonValue): boolean {
  return stagesIn(pipeline, serverStages).length > 0;
}

/**
 * Returns the scope of a leading $changeStream stage: the request's own scope, or all namespaces.
 */
export function changeStreamScope(pipeline: BsonValue): "here" | "everywhere" | undefined {
  const [first] = isArray(pipeline) ? pipeline : [];
  const options = first !== undefined && isDocument(first) ? first.get("$changeStream") : undefined;
  if (options === undefined) return undefined;
  const all = isDocument(options) ? options.get("allChangesForCluster") : undefined;
  return all === undefined || all === null || all === false ? "here" : "everywhere";
}
