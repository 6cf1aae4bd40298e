/** Adds the server's address to connection errors, because the gRPC library's messages omit it. */
import { status } from "@grpc/grpc-js";
import type { StatusObject } from "@grpc/grpc-js";
import {
  isConnectionFailure,
  trimGrpcErrorMessage,
} from "../protocols/grpc/messages/grpc-status.ts";

/**
 * The library's error message for queued calls when FailoverChannel abandons a connection attempt.
 */
export const abandonedConnectMessage = "Channel closed before call started";

/** Adds the address to the message of a connection failure. Database errors are left unchanged. */
export function addAddressToConnectionError(failure: StatusObject, address: string): void {
  if (!isConnectionFailure(failure)) return;
  const text = trimGrpcErrorMessage(failure.details);
  // Use UNAVAILABLE for every connection failure. The gRPC library reports some with other codes.
  failure.code = status.UNAVAILABLE;
  if (text === abandonedConnectMessage)
    failure.details = `Server ${address} did not accept a connection in time`;
  else if (!text.includes(address)) failure.details = `${text} (server ${address})`;
}
