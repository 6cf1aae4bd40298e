/** The rights that a pipeline needs: for its collection, those that it joins, and its target. */
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { bucketsInPipeline } from "../../engine/operations/pipeline-buckets.ts";
import { bucketRights, ofServer } from "./access.ts";
import type { CommandRights } from "./access.ts";
import type { Call } from "./command.ts";

const rule = "bucket.aggregate";
const serverStages = new Set(["$currentOp", "$listLocalSessions", "$listSessions"]);

export function pipelineRights(call: Call): readonly CommandRights[] {
  const { args } = call;
  const name = args.value(args.name);
  const collection = typeof name === "string" ? name : "";
  const own = bucketRights(call, { rule, use: "read", collection });
  return [own, ...pipelineSources(call)];
}

/** For everything but the collection that the pipeline begins with. */
export function pipelineSources(call: Call): readonly CommandRights[] {
  const pipeline = call.args.value("pipeline") ?? null;
  const others = bucketsInPipeline(pipeline).map(({ namespace, bucket, isWritten }) => {
    const use = isWritten ? "read and write" : "read";
    return bucketRights(call, { rule, use, database: namespace, collection: bucket });
  });
  return [...others, ...(readsServer(pipeline) ? ofServer("client|list")() : [])];
}

function readsServer(value: BsonValue): boolean {
  if (isArray(value)) return value.some(readsServer);
  if (!isDocument(value)) return false;
  return [...value].some(([name, argument]) => serverStages.has(name) || readsServer(argument));
}
