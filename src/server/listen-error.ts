/** Builds the error for an address that cannot be bound, naming the flag and the reason. */
import { CronosError, toCronosError } from "../base/errors.ts";
import { formatListenAddress } from "./config/listen-address.ts";
import type { ListenAddress } from "./config/listen-address.ts";

export function listenError(name: string, address: ListenAddress, thrown: unknown): CronosError {
  const error = toCronosError(thrown);
  const text = formatListenAddress(address);
  const reason = error.message.includes("EADDRINUSE")
    ? "another process uses this port"
    : // Name both likely causes, because the gRPC listener does not report which one applies.
      error.code === "UNAVAILABLE"
      ? "another process uses this port, or the address is not this machine's"
      : error.message;
  const field = name === "shard" ? "shard-ports" : `${name}-addr`;
  return new CronosError("UNAVAILABLE", `Cannot listen on --${field} ${text}: ${reason}`, {
    cause: thrown,
    details: { field, value: text },
  });
}
