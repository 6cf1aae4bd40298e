/**
 * Determines which data a call accesses, so that the call can go to the shard that owns the data.
 */
import { hashSlotOfKey } from "../base/crc16.ts";
import { readUnvalidatedField } from "../engine/operations/operation.ts";
import { tryOrUndefined } from "../base/or-undefined.ts";
import { findElement, readDocument, readField } from "../bson/read.ts";
import { bsonTypes } from "../bson/types.ts";
import type { ShardLookupTarget } from "../engine/parts/shard-locations.ts";
import { shardKeyOf, shardOfSlot } from "../models/documents/placement.ts";
import type { BucketShardLayout } from "../models/documents/placement.ts";
import type { ShardKey } from "../mql/divided/shard-key.ts";
import { parseFilter } from "../mql/filter/parse-filter.ts";
import type { DataRequest } from "../protocols/grpc/messages/messages.ts";
import { operationOfRpc } from "../protocols/grpc/messages/rpc-operations.ts";

const documentName = Buffer.from("document");
const filterName = Buffer.from("filter");

/**
 * The data that a call accesses: a topic, bucket or ordered map, or the hash slot of a key. The
 * target of a bucket call includes the call's arguments as BSON.
 */
export type CallRoutingKey =
  | readonly [...ShardLookupTarget, args?: Uint8Array | undefined]
  | number;

/**
 * Returns the target of a request, or undefined if no single shard owns it. `scope` has the
 * namespace of the call's metadata, and the topic if the request does not show it.
 */
export function routingKeyOfCall(
  rpc: string,
  request: object,
  scope: { readonly namespace: string; readonly topic?: unknown },
): CallRoutingKey | undefined {
  const operation = operationOfRpc(rpc, request);
  const { owner } = operation;
  if (owner === undefined) return undefined;
  const { namespace = scope.namespace, arguments: [first, second] = [] } =
    request as Partial<DataRequest>;
  if (owner === "topic" || owner === "delivery") {
    const argument = first?.fields?.values["topic"] ?? first;
    const topic = scope.topic ?? argument?.text ?? readUnvalidatedField(request, "topic");
    if (typeof topic === "string") return ["topic", namespace, topic];
    return operation.at === "any" ? undefined : ["namespace", namespace, ""];
  }
  if (owner === "map" || owner === "namespace") return [owner, namespace, ""];
  if (owner === "bucket") return ["bucket", namespace, first?.text ?? "", second?.bytes];
  const reach = readUnvalidatedField(operation, "reach");
  if (reach !== "key" && reach !== "keys") return undefined;
  return hashSlotOfKey(first?.bytes ?? Buffer.from(first?.text ?? ""));
}

/**
 * Returns the shard for a call on a divided bucket, or undefined if the arguments do not specify a
 * single value of the shard key.
 */
export function shardOfDividedBucketCall(
  layout: BucketShardLayout,
  args: Buffer,
): number | undefined {
  // Invalid arguments are ignored here, because the server reports them.
  const slot = tryOrUndefined(() => slotOfCall(shardKeyOf(layout), args));
  return slot === undefined ? undefined : shardOfSlot(layout, slot);
}

function slotOfCall(key: ShardKey, args: Buffer): number | undefined {
  const filter = findElement(args, 0, filterName);
  if (filter?.type === bsonTypes.document) {
    const [slot, other] = key.slotsOf(parseFilter(readDocument(args, filter.at))) ?? [];
    return other === undefined ? slot : undefined;
  }
  const found = findElement(args, 0, documentName);
  if (found?.type !== bsonTypes.document) return undefined;
  const document = args.subarray(found.at, found.end);
  const lacksId = key.paths.includes("_id") && readField(document, "_id") === undefined;
  return lacksId ? undefined : key.slotOf(document);
}
