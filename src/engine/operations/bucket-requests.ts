/**
 * What a user must be allowed to use buckets. To rules a bucket is a key, and an operation is the
 * RESP command that does the same, such as "bucket.query". Pipelines name more buckets than one.
 */
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import type { AccessRequest } from "../auth/access-request.ts";
import { binary } from "../auth/binary.ts";
import { observing } from "./payload-rights.ts";

/** What is done with the documents of a bucket. */
export type BucketUse = "read" | "write" | "read and write";

export interface UsedBucket {
  readonly namespace: string;
  /** Undefined: no certain one, but what the namespace has. */
  readonly bucket: string | undefined;
  /** The command, without "bucket.". */
  readonly command: string;
  readonly use: BucketUse;
}

export function bucketRequest({ namespace, bucket, command, use }: UsedBucket): AccessRequest {
  const writes = use !== "read";
  return {
    command: `bucket.${command}`,
    categories: [writes ? "write" : "read", "document", "slow", ...observing(`bucket.${command}`)],
    keys: bucket === undefined ? [] : [binary(bucket)],
    reads: use !== "write",
    writes,
    channels: [],
    arePatterns: false,
    namespaces: [binary(namespace)],
  };
}

/** Stages that name a bucket: as their argument, or in this field of it. */
const namingStages: ReadonlyMap<string, { readonly field: string; readonly isWritten: boolean }> =
  new Map([
    ["$lookup", { field: "from", isWritten: false }],
    ["$graphLookup", { field: "from", isWritten: false }],
    ["$unionWith", { field: "coll", isWritten: false }],
    ["$merge", { field: "into", isWritten: true }],
    ["$out", { field: "coll", isWritten: true }],
  ]);

/** What a pipeline over a bucket needs for all buckets that it names. */
export function pipelineRequests(
  pipeline: BsonArray,
  place: { readonly namespace: string; readonly bucket: string | undefined },
): readonly AccessRequest[] {
  const own = bucketRequest({ ...place, command: "aggregate", use: "read" });
  return [own, ...stagesOf(pipeline).flatMap((stage) => stageRequests(stage, place.namespace))];
}

/** The stages of a pipeline and of all pipelines within them. */
function stagesOf(value: BsonValue): readonly BsonDocument[] {
  if (isArray(value)) return value.flatMap(stagesOf);
  if (!isDocument(value)) return [];
  return [value, ...[...value.values()].flatMap(stagesOf)];
}

function stageRequests(stage: BsonDocument, namespace: string): readonly AccessRequest[] {
  return [...stage].flatMap(([name, argument]) => {
    const naming = namingStages.get(name);
    if (naming === undefined) return [];
    const named = isDocument(argument) ? argument.get(naming.field) : argument;
    // {db, coll} stands in the place of a name, or is the argument itself.
    const full = isDocument(named) ? named : isDocument(argument) ? argument : undefined;
    const bucket = isDocument(named) ? named.get("coll") : named;
    if (typeof bucket !== "string") return [];
    const database = full?.get("db");
    const used = {
      namespace: typeof database === "string" ? database : namespace,
      bucket,
      command: naming.isWritten ? "update" : "query",
      use: naming.isWritten ? "read and write" : "read",
    } as const;
    return [bucketRequest(used)];
  });
}
