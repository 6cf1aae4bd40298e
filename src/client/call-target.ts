/** The data whose owner should get a call. */
import { keySlot } from "../base/crc16.ts";
import { fieldOf } from "../engine/operations/operation.ts";
import { operations } from "../engine/operations/table.ts";
import type { Located } from "../engine/parts/shard-locations.ts";
import { directOperations } from "../protocols/grpc/messages/direct-calls.ts";
import type { DataRequest } from "../protocols/grpc/messages/messages.ts";

/** A number is the slot of a key. */
export type CallTarget = Located | number;

/** Of a request of DataService.Call. Undefined: it has no single owner. */
export function targetOfCall(request: DataRequest): CallTarget | undefined {
  const { operation, namespace, arguments: [first] } = request;
  if (!directOperations.test(operation)) return undefined;
  if (operation.startsWith("zmap.")) return ["map", namespace, ""];
  if (operation.startsWith("bucket.")) return ["bucket", namespace, first?.text ?? ""];
  const reach = fieldOf(operations.get(operation), "reach");
  if (reach !== "key" && reach !== "keys") return undefined;
  return keySlot(first?.bytes ?? Buffer.from(first?.text ?? ""));
}
