/** What the HTTP client and the RESP client have in common. */
import { isError, systemCode } from "../base/any-realm.ts";
import { CronosError } from "../base/errors.ts";

export const CONNECT_MS_MAX = 10_000;
export const KEEP_ALIVE_MS = 15_000;

/** The server cannot be reached, or was lost before its answer was complete. */
export class NoConnection extends CronosError {
  constructor(message: string, cause?: unknown) {
    super("UNAVAILABLE", message, { cause });
  }
}

/** A system error of a connection, in words. */
export function reasonOf(error: unknown): string {
  const code = systemCode(error);
  if (code === "ECONNREFUSED") return "nothing listens there";
  if (code === "ECONNRESET") return "the connection was closed";
  if (code === "ENOTFOUND") return "there is no such host";
  if (code?.startsWith("HPE_") === true) return "it is not the HTTP port";
  return isError(error) && error.message !== "" ? error.message.trim() : String(code ?? error);
}
