/** What the spans of a call have in the client and in the server. */
import type { Attributes } from "@opentelemetry/api";

/** Has the name of the status, such as "OK". */
export const rpcStatusAttribute = "rpc.status_code";

/** `method` is "cronos_db.EventService/Publish". */
export function rpcAttributes(method: string): Attributes {
  return { "rpc.system.name": "grpc", "rpc.method": method };
}
