/**
 * Maps our error codes to gRPC status codes and back. A status is less specific than an error code,
 * so the code is sent as well: in the `cronos-code` trailer, or in a response's `error_code`.
 */
import { Metadata, status } from "@grpc/grpc-js";
import type { ServiceError, StatusObject } from "@grpc/grpc-js";
import { isError } from "../../../base/any-realm.ts";
import { CronosError, errorCodes, toCronosError } from "../../../base/errors.ts";
import type { ErrorCode } from "../../../base/errors.ts";
import { isPartlyApplied, wasNotRun } from "../../../base/outcome.ts";

const codeTrailer = "cronos-code";
/** The trailer that is present if the call was not executed (`details.wasRun` is false). */
const notRunTrailer = "cronos-not-run";

/**
 * The trailers with the retry delay in milliseconds. gRPC's built-in retries use the second
 * trailer, but not all gRPC libraries expose it to the application.
 */
const retryTrailers = ["cronos-retry-after-ms", "grpc-retry-pushback-ms"];

const statusOfCode = {
  INVALID_ARGUMENT: status.INVALID_ARGUMENT,
  NOT_FOUND: status.NOT_FOUND,
  ALREADY_EXISTS: status.ALREADY_EXISTS,
  TOO_LARGE: status.INVALID_ARGUMENT,
  OUT_OF_RANGE: status.OUT_OF_RANGE,
  EXPECTATION_FAILED: status.FAILED_PRECONDITION,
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

/**
 * The error codes for statuses without our trailer, which come from the transport or another
 * server.
 */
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

/** Converts a thrown error to the status that ends the call. */
export function toGrpcStatus(thrown: unknown): StatusObject {
  const error = toCronosError(thrown);
  const metadata = new Metadata();
  // Send the code UNAVAILABLE for a partly applied call, so that it is not repeated. Clients would
  // retry after FENCED, CLOSED and similar codes.
  const mustNotRepeat = isPartlyApplied(error) && statusOfCode[error.code] === status.UNAVAILABLE;
  metadata.set(codeTrailer, mustNotRepeat ? "UNAVAILABLE" : error.code);
  if (wasNotRun(error)) metadata.set(notRunTrailer, "1");
  const { retryAfterMs: ms } = error;
  if (ms !== undefined) for (const name of retryTrailers) metadata.set(name, String(ms));
  return { code: statusOfCode[error.code], details: error.message, metadata };
}

/** Converts a status that the client received to a CronosError. */
export function errorFromStatus(
  failure: StatusObject | ServiceError,
  details?: CronosError["details"],
): CronosError {
  // An error without a status comes from the local stream, such as a write to a call that has just
  // ended. Treat it as UNAVAILABLE.
  if (isError(failure) && typeof failure.details !== "string") {
    const options = { cause: failure, details: { ...details } };
    return new CronosError("UNAVAILABLE", failure.message, options);
  }
  const sent = failure.metadata?.get(codeTrailer)[0];
  const code = isErrorCode(sent) ? sent : codeOf(failure);
  // The trailer describes only the last attempt of a call.
  const isUnknown = details?.["outcome"] === "unknown";
  const isNotRun = !isUnknown && (failure.metadata?.get(notRunTrailer).length ?? 0) > 0;
  const error = new CronosError(code, trimGrpcErrorMessage(failure.details), {
    cause: failure,
    details: { ...details, ...(isNotRun && { wasRun: false }) },
  });
  if (isError(failure)) shorten(error, failure);
  return error;
}

/** Wraps a status in an Error as the gRPC library does. The stack lists the awaiting callers. */
export function toServiceError(failure: StatusObject): ServiceError {
  const error = new Error(`${failure.code} ${status[failure.code]}: ${failure.details}`);
  error.stack = error.stack?.replace(error.message, () => `${error.message}\nfor call at`) ?? "";
  return Object.assign(error, failure);
}

/** Converts a gRPC error to a CronosError, and returns any other thrown value unchanged. */
export function grpcErrorToCronosError(failure: unknown): unknown {
  return isServiceError(failure) ? errorFromStatus(failure) : failure;
}

export function isServiceError(failure: unknown): failure is ServiceError {
  return isError(failure) && "details" in failure && "metadata" in failure;
}

/** Returns whether the status reports a connection failure rather than a database error. */
export function isConnectionFailure(failure: StatusObject): boolean {
  return failure.metadata.get(codeTrailer).length === 0 && codeOf(failure) === "UNAVAILABLE";
}

/** Removes the empty "Resolution note:" that the gRPC library appends to some messages. */
export function trimGrpcErrorMessage(text: string): string {
  return text.replace(/[.\s]*Resolution note:\s*$/, "");
}

/**
 * Removes the gRPC library's frames from an error and its cause, so that an uncaught error prints
 * only the application's call site.
 */
function shorten(error: CronosError, cause: ServiceError): void {
  const [, calledAt = ""] = (cause.stack ?? "").split("\nfor call at\n");
  const frames = calledAt.split("\n").filter((line) => line !== "" && !line.includes("/grpc-js/"));
  error.stack = [`${error.name}: ${error.message}`, ...frames].join("\n");
  cause.stack = `${cause.name}: ${trimGrpcErrorMessage(cause.message)}`;
  for (const name of ["details", "metadata"]) {
    Object.defineProperty(cause, name, { enumerable: false });
  }
}

function codeOf({ code, details }: StatusObject | ServiceError): ErrorCode {
  // The call was cut off by a proxy, or by a server that had dropped the connection.
  if (code === status.INTERNAL && details.includes("RST_STREAM")) return "UNAVAILABLE";
  // The server stopped before the call ended. A cancellation by the client has a different message.
  if (code === status.CANCELLED && details === "Call cancelled") return "UNAVAILABLE";
  // gRPC uses one status for both overload and an oversized message. Tell them apart by the text,
  // because retrying an oversized message is pointless.
  if (code === status.RESOURCE_EXHAUSTED && details.includes("larger than max")) return "TOO_LARGE";
  return codeOfStatus[code] ?? "INTERNAL";
}

/** Returns whether `value` is the name of one of our error codes. */
export function isErrorCode(value: unknown): value is ErrorCode {
  return typeof value === "string" && Object.hasOwn(errorCodes, value);
}

/**
 * Returns the error if the request caused it, for a response with success = false. Authentication,
 * permission and server errors are rethrown, and become the call's status.
 */
export function rethrowUnlessRequestError(thrown: unknown): CronosError {
  const error = toCronosError(thrown);
  const isAboutCaller = error.code === "PERMISSION_DENIED" || error.code === "UNAUTHENTICATED";
  if (error.kind !== "request" || isAboutCaller) throw error;
  return error;
}
