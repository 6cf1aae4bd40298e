/**
 * The one table between our error codes and gRPC's status codes. A status is less specific than a
 * code, so the code is sent as well: in the trailer `cronos-code`, or in `error_code` of an answer.
 */
import { Metadata, status } from "@grpc/grpc-js";
import type { ServiceError, StatusObject } from "@grpc/grpc-js";
import { isError } from "../../../base/any-realm.ts";
import { CronosError, errorCodes, toCronosError } from "../../../base/errors.ts";
import type { ErrorCode } from "../../../base/errors.ts";
import { isPartlyApplied, wasNotRun } from "../../../base/outcome.ts";

const codeTrailer = "cronos-code";
/** There if the error says that nothing was run: `wasRun` of its details is false. */
const notRunTrailer = "cronos-not-run";

/**
 * When to try again, in ms. gRPC's own retries wait for as long as the second one says, but not all
 * of its libraries show that one to the application.
 */
const retryTrailers = ["cronos-retry-after-ms", "grpc-retry-pushback-ms"];

const statusOfCode = {
  INVALID_ARGUMENT: status.INVALID_ARGUMENT,
  NOT_FOUND: status.NOT_FOUND,
  ALREADY_EXISTS: status.ALREADY_EXISTS,
  TOO_LARGE: status.INVALID_ARGUMENT,
  OUT_OF_RANGE: status.OUT_OF_RANGE,
  UNAUTHENTICATED: status.UNAUTHENTICATED,
  PERMISSION_DENIED: status.PERMISSION_DENIED,
  CONFLICT: status.ABORTED,
  DISK_FULL: status.RESOURCE_EXHAUSTED,
  READ_ONLY: status.UNAVAILABLE,
  OVERLOADED: status.RESOURCE_EXHAUSTED,
  LIMIT_EXCEEDED: status.RESOURCE_EXHAUSTED,
  UNAVAILABLE: status.UNAVAILABLE,
  TIMEOUT: status.DEADLINE_EXCEEDED,
  FENCED: status.UNAVAILABLE,
  CORRUPTION: status.DATA_LOSS,
  LOCKED: status.UNAVAILABLE,
  CLOSED: status.UNAVAILABLE,
  IO: status.INTERNAL,
  INTERNAL: status.INTERNAL,
} as const satisfies Record<ErrorCode, status>;

/** For a status that came without our trailer: from the transport, or from another server. */
const codeOfStatus: Partial<Record<status, ErrorCode>> = {
  [status.CANCELLED]: "CLOSED",
  [status.INVALID_ARGUMENT]: "INVALID_ARGUMENT",
  [status.UNIMPLEMENTED]: "INVALID_ARGUMENT",
  [status.NOT_FOUND]: "NOT_FOUND",
  [status.ALREADY_EXISTS]: "ALREADY_EXISTS",
  [status.OUT_OF_RANGE]: "OUT_OF_RANGE",
  [status.UNAUTHENTICATED]: "UNAUTHENTICATED",
  [status.PERMISSION_DENIED]: "PERMISSION_DENIED",
  [status.ABORTED]: "CLOSED",
  [status.RESOURCE_EXHAUSTED]: "OVERLOADED",
  [status.UNAVAILABLE]: "UNAVAILABLE",
  [status.DEADLINE_EXCEEDED]: "TIMEOUT",
  [status.DATA_LOSS]: "CORRUPTION",
};

/** The status a call fails with when its work threw `thrown`. */
export function statusOf(thrown: unknown): StatusObject {
  const error = toCronosError(thrown);
  const metadata = new Metadata();
  // Clients repeat a call after FENCED, CLOSED and similar codes, but not after UNAVAILABLE.
  const mustNotRepeat = isPartlyApplied(error) && statusOfCode[error.code] === status.UNAVAILABLE;
  metadata.set(codeTrailer, mustNotRepeat ? "UNAVAILABLE" : error.code);
  if (wasNotRun(error)) metadata.set(notRunTrailer, "1");
  const { retryAfterMs: ms } = error;
  if (ms !== undefined) for (const name of retryTrailers) metadata.set(name, String(ms));
  return { code: statusOfCode[error.code], details: error.message, metadata };
}

/** The error a call failed with, on the client's side. */
export function errorOfStatus(
  failure: StatusObject | ServiceError,
  details?: CronosError["details"],
): CronosError {
  // A stream also reports failures of its own, such as a write to a call that has just ended.
  if (isError(failure) && typeof failure.details !== "string") {
    const options = { cause: failure, details: { ...details } };
    return new CronosError("UNAVAILABLE", failure.message, options);
  }
  const sent = failure.metadata?.get(codeTrailer)[0];
  const code = isErrorCode(sent) ? sent : codeOf(failure);
  const isNotRun = (failure.metadata?.get(notRunTrailer).length ?? 0) > 0;
  const error = new CronosError(code, withoutEmptyNote(failure.details), {
    cause: failure,
    details: { ...details, ...(isNotRun && { wasRun: false }) },
  });
  if (isError(failure)) shorten(error, failure);
  return error;
}

/** A status as the gRPC library reports it. Its stack has the callers that await the call. */
export function serviceError(failure: StatusObject): ServiceError {
  const error = new Error(`${failure.code} ${status[failure.code]}: ${failure.details}`);
  error.stack = error.stack?.replace(error.message, () => `${error.message}\nfor call at`) ?? "";
  return Object.assign(error, failure);
}

/** The same for what a stream was ended with; other things thrown stay as they are. */
export function errorOfFailure(failure: unknown): unknown {
  return isServiceError(failure) ? errorOfStatus(failure) : failure;
}

export function isServiceError(failure: unknown): failure is ServiceError {
  return isError(failure) && "details" in failure && "metadata" in failure;
}

/** Whether the status is about the connection, and is not an error that the database sent. */
export function isConnectionFailure(failure: StatusObject): boolean {
  return failure.metadata.get(codeTrailer).length === 0 && codeOf(failure) === "UNAVAILABLE";
}

/** The gRPC library ends some of its texts with a note that is mostly empty. */
export function withoutEmptyNote(text: string): string {
  return text.replace(/[.\s]*Resolution note:\s*$/, "");
}

/**
 * An error that ends a process is printed with its stack and its cause. Both were created deep in
 * the gRPC library, whose frames do not help: only the place of the call is kept.
 */
function shorten(error: CronosError, cause: ServiceError): void {
  const [, calledAt = ""] = (cause.stack ?? "").split("\nfor call at\n");
  const frames = calledAt.split("\n").filter((line) => line !== "" && !line.includes("/grpc-js/"));
  error.stack = [`${error.name}: ${error.message}`, ...frames].join("\n");
  cause.stack = `${cause.name}: ${withoutEmptyNote(cause.message)}`;
  for (const name of ["details", "metadata"]) {
    Object.defineProperty(cause, name, { enumerable: false });
  }
}

function codeOf({ code, details }: StatusObject | ServiceError): ErrorCode {
  // The call was cut off by a proxy, or by a server that had dropped the connection.
  if (code === status.INTERNAL && details.includes("RST_STREAM")) return "UNAVAILABLE";
  // By a server that ended before the call did. What the client cancels has another text.
  if (code === status.CANCELLED && details === "Call cancelled") return "UNAVAILABLE";
  return codeOfStatus[code] ?? "INTERNAL";
}

/** Returns whether `value` is the name of one of our error codes. */
export function isErrorCode(value: unknown): value is ErrorCode {
  return typeof value === "string" && Object.hasOwn(errorCodes, value);
}

/**
 * The error, if it is the request's own fault: it is answered with success = false. Other errors,
 * and those about the caller's identity, are rethrown and become the status of the call.
 */
export function requestError(thrown: unknown): CronosError {
  const error = toCronosError(thrown);
  const isAboutCaller = error.code === "PERMISSION_DENIED" || error.code === "UNAUTHENTICATED";
  if (error.kind !== "request" || isAboutCaller) throw error;
  return error;
}
