/** The data whose owner should get a call. */
import { keySlot } from "../base/crc16.ts";
import { fieldOf } from "../engine/operations/operation.ts";
import { operations } from "../engine/operations/table.ts";
import { orUndefined } from "../base/or-undefined.ts";
import { findElement, readDocument, readField } from "../bson/read.ts";
import { bsonTypes } from "../bson/types.ts";
import type { Located } from "../engine/parts/shard-locations.ts";
import { shardKeyOf, shardOfSlot } from "../models/documents/placement.ts";
import type { Layout } from "../models/documents/placement.ts";
import type { ShardKey } from "../mql/divided/shard-key.ts";
import { parseFilter } from "../mql/filter/parse-filter.ts";
import { directOperations } from "../protocols/grpc/messages/direct-calls.ts";
import type { DataRequest } from "../protocols/grpc/messages/messages.ts";

const documentName = Buffer.from("document");
const filterName = Buffer.from("filter");

/** A number is the slot of a key. A call on a bucket has its arguments, as BSON. */
export type CallTarget = readonly [...Located, args?: Uint8Array | undefined] | number;

/** Of a request of DataService.Call. Undefined: it has no single owner. */
export function targetOfCall(request: DataRequest): CallTarget | undefined {
  const {
    operation,
    namespace,
    arguments: [first, second],
  } = request;
  if (!directOperations.test(operation)) return undefined;
  if (operation.startsWith("zmap.")) return ["map", namespace, ""];
  if (operation.startsWith("bucket.")) {
    return ["bucket", namespace, first?.text ?? "", second?.bytes];
  }
  const reach = fieldOf(operations.get(operation), "reach");
  if (reach !== "key" && reach !== "keys") return undefined;
  return keySlot(first?.bytes ?? Buffer.from(first?.text ?? ""));
}

/** Of a call on a divided bucket. Undefined: it names no single value of the shard key. */
export function shardOfCall(layout: Layout, args: Buffer): number | undefined {
  // The server reports an invalid call.
  const slot = orUndefined(() => slotOfCall(shardKeyOf(layout), args));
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
