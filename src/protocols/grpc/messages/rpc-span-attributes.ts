/** The OpenTelemetry attributes that the client and server spans of a gRPC call share. */
import type { Attributes } from "@opentelemetry/api";

/** The attribute that holds the name of the call's status, such as "OK". */
export const rpcStatusAttribute = "rpc.status_code";

/** Returns the span attributes for a method such as "cronos_db.EventService/Publish". */
export function rpcSpanAttributes(method: string): Attributes {
  return { "rpc.system.name": "grpc", "rpc.method": method };
}
