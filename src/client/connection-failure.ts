/** The texts of the gRPC library for a lost server do not say which server it was. */
import { status } from "@grpc/grpc-js";
import type { StatusObject } from "@grpc/grpc-js";
import { isConnectionFailure, withoutEmptyNote } from "../protocols/grpc/messages/grpc-status.ts";

/** The library's error for the waiting calls when ServerChannel gives up a connection attempt. */
const givenUp = "Channel closed before call started";

/** Adds the address to a failure of the connection. Errors of the database stay as they are. */
export function nameServer(failure: StatusObject, address: string): void {
  if (!isConnectionFailure(failure)) return;
  const text = withoutEmptyNote(failure.details);
  // The library reports some lost connections with another code, which only their text reveals.
  failure.code = status.UNAVAILABLE;
  if (text === givenUp) failure.details = `Server ${address} did not accept a connection in time`;
  else if (!text.includes(address)) failure.details = `${text} (server ${address})`;
}
