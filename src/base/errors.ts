/**
 * Defines the public errors. An error's code says what happened, and its kind says what the caller
 * can do. `errorCodes` lists every code; a test checks that each has a section in
 * docs/reference/errors.md.
 *
 * Messages start with a capital letter and have no final period. They name the attempted action and
 * its value, followed by a colon and the state that prevented it.
 */
import { isError } from "./any-realm.ts";

/** What a caller can do about an error. */
export type ErrorKind =
  | "request" // fix the request; repeating it as it is fails again
  | "conflict" // run the transaction again
  | "retry" // a temporary condition; try again later
  | "data" // stored bytes failed a check
  | "closed" // the database or handle was closed
  | "internal"; // a bug or an unclassified fault of the machine

export const errorCodes = {
  INVALID_ARGUMENT: "request",
  NOT_FOUND: "request",
  ALREADY_EXISTS: "request",
  TOO_LARGE: "request",
  OUT_OF_RANGE: "request",
  EXPECTATION_FAILED: "request",
  UNAUTHENTICATED: "request",
  PERMISSION_DENIED: "request",
  CONFLICT: "conflict",
  DISK_FULL: "retry",
  READ_ONLY: "retry",
  OVERLOADED: "retry",
  LIMIT_EXCEEDED: "retry",
  UNAVAILABLE: "retry",
  TIMEOUT: "retry",
  FENCED: "retry",
  CORRUPTION: "data",
  LOCKED: "retry",
  CLOSED: "closed",
  IO: "internal",
  INTERNAL: "internal",
} as const satisfies Record<string, ErrorKind>;

/** The values of CronosError.code; docs/reference/errors.md has a section for each. */
export type ErrorCode = keyof typeof errorCodes;

/** The error type of every public function. */
export class CronosError extends Error {
  override readonly name = "CronosError";
  /** Identifies the error, such as NOT_FOUND. */
  readonly code: ErrorCode;
  /** The values that the message mentions, by name. */
  readonly details: Readonly<Record<string, unknown>>;

  constructor(
    code: ErrorCode,
    message: string,
    options: { cause?: unknown; details?: Readonly<Record<string, unknown>> } = {},
  ) {
    super(message, options.cause === undefined ? {} : { cause: options.cause });
    this.code = code;
    this.details = options.details ?? {};
  }

  /** The category of the code, which indicates whether a retry can succeed. */
  get kind(): ErrorKind {
    return errorCodes[this.code];
  }

  /** For LIMIT_EXCEEDED: how long to wait before retrying. */
  get retryAfterMs(): number | undefined {
    if (this.code !== "LIMIT_EXCEEDED") return undefined;
    // Fall back to parsing the message, because some protocols carry only a code and a text.
    const ms = this.details["retryAfterMs"] ?? /retry after (\d+) ms$/.exec(this.message)?.[1];
    return ms === undefined ? undefined : Number(ms);
  }
}

/** Returns whether `error` is a CronosError, with this code if one is given. */
export function isCronosError(error: unknown, code?: ErrorCode): error is CronosError {
  return error instanceof CronosError && (code === undefined || error.code === code);
}

/**
 * Converts any thrown value to a CronosError, unless it already is one. ENOSPC becomes DISK_FULL.
 */
export function toCronosError(thrown: unknown): CronosError {
  if (thrown instanceof CronosError) return thrown;
  const message = isError(thrown) ? thrown.message : String(thrown);
  const systemCode = (thrown as { code?: unknown } | null)?.code;
  if (systemCode === "ENOSPC" || systemCode === "EDQUOT") {
    return new CronosError("DISK_FULL", `Disk is full: ${message}`, { cause: thrown });
  }
  if (typeof systemCode === "string" && /^E[A-Z]+$/.test(systemCode)) {
    return new CronosError("IO", message, { cause: thrown });
  }
  return new CronosError("INTERNAL", message, { cause: thrown });
}
