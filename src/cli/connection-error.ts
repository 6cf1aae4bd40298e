/** Defines the timeouts and connection errors shared by the HTTP and RESP clients. */
import { isError, systemErrorCode } from "../base/any-realm.ts";
import { CronosError } from "../base/errors.ts";

export const CONNECT_MS_MAX = 10_000;
export const KEEP_ALIVE_MS = 15_000;

/**
 * Thrown if the server is unreachable, or the connection is lost before the response is complete.
 */
export class ConnectionError extends CronosError {
  constructor(message: string, cause?: unknown) {
    super("UNAVAILABLE", message, { cause });
  }
}

/** Describes a connection error in plain words. */
export function describeConnectionError(error: unknown): string {
  const code = systemErrorCode(error);
  if (code === "ECONNREFUSED") return "nothing listens there";
  if (code === "ECONNRESET") return "the connection was closed";
  if (code === "ENOTFOUND") return "there is no such host";
  if (code?.startsWith("HPE_") === true) return "it is not the HTTP port";
  return isError(error) && error.message !== "" ? error.message.trim() : String(code ?? error);
}
