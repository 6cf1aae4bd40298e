/**
 * Converts errors to HTTP responses. This is the only place that maps error codes to statuses.
 *
 *   {"error": {"code": "INVALID_ARGUMENT", "message": "Invalid body.id 7: expected string",
 *              "details": {"field": "body.id", "value": 7, "expected": "string"}}}
 *
 * Errors that a client cannot act on (IO, INTERNAL) are logged with their cause and returned
 * without it.
 */
import type { FastifyError } from "fastify";
import { isError } from "../../base/any-realm.ts";
import { printExtendedValue } from "../../bson/extended-json.ts";
import { isDocument } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import type { ErrorCode } from "../../base/errors.ts";
import { CronosError, errorCodes, toCronosError } from "../../base/errors.ts";
import { abbreviateValue } from "../../base/invalid-argument.ts";
import { redactUrlSecrets } from "../../base/redact-url.ts";
import { objectSchema, enumSchema, optionalSchema, stringSchema } from "./schema.ts";

/**
 * The HTTP status of each error code. A caller that exceeds its limits gets 429, and an overloaded
 * server sends 503; both come with Retry-After.
 */
export const httpStatusByErrorCode: Readonly<Record<ErrorCode, number>> = {
  INVALID_ARGUMENT: 400,
  NOT_FOUND: 404,
  ALREADY_EXISTS: 409,
  TOO_LARGE: 413,
  OUT_OF_RANGE: 400,
  EXPECTATION_FAILED: 412,
  UNAUTHENTICATED: 401,
  PERMISSION_DENIED: 403,
  CONFLICT: 409,
  DISK_FULL: 507,
  READ_ONLY: 503,
  OVERLOADED: 503,
  LIMIT_EXCEEDED: 429,
  UNAVAILABLE: 503,
  TIMEOUT: 504,
  FENCED: 503,
  CORRUPTION: 500,
  LOCKED: 503,
  CLOSED: 503,
  IO: 500,
  INTERNAL: 500,
};

export const defaultRetryAfterSeconds = 1;

/** The value of Retry-After for an error of the kind "retry". */
export function retryAfterSecondsOf({ retryAfterMs }: CronosError): number {
  return retryAfterMs === undefined ? defaultRetryAfterSeconds : Math.ceil(retryAfterMs / 1_000);
}

export const ErrorBodySchema = objectSchema(
  {
    error: objectSchema({
      code: enumSchema(Object.keys(errorCodes)),
      message: stringSchema(),
      details: optionalSchema({
        json: { type: "object", description: "The values of the message" },
      }),
    }),
  },
  { title: "Error" },
);

export interface HttpError {
  readonly status: number;
  readonly body: {
    readonly error: {
      readonly code: ErrorCode;
      readonly message: string;
      readonly details?: Readonly<Record<string, unknown>>;
    };
  };
  /** The error to log; absent if the request caused it. */
  readonly fault?: CronosError;
}

/** The body that a route accepts, used to word the error for a body that is too large. */
export interface RouteBodyLimits {
  readonly bytesMax?: number;
  /** Whether the route also accepts NDJSON, which has no size limit. */
  readonly hasLines?: boolean;
}

/** Converts any thrown value to an error response. */
export function toHttpError(thrown: unknown, accepted: RouteBodyLimits = {}): HttpError {
  if (isFastifyError(thrown)) return requestError(thrown, accepted);
  const error = toCronosError(thrown);
  if (error.kind === "internal" || error.kind === "data") {
    const message = error.kind === "data" ? error.message : "The server failed; see its log";
    return { ...errorResponse(error.code, message), fault: error };
  }
  return errorResponse(error.code, error.message, error.details);
}

const LINES_ADVICE =
  "send many documents one per line, with Content-Type: application/x-ndjson, which has no limit";
const unreadableType = "FST_ERR_CTP_INVALID_MEDIA_TYPE";

/** Converts an error that Fastify raised before the route was called. */
function requestError(error: FastifyError, { bytesMax, hasLines }: RouteBodyLimits): HttpError {
  const status = error.statusCode ?? 500;
  if (status >= 500) {
    const fault = new CronosError("INTERNAL", error.message, { cause: error });
    return { ...errorResponse("INTERNAL", "The server failed; see its log"), fault };
  }
  if (status === 413) {
    const most = bytesMax === undefined ? "than the path allows" : `than ${bytesMax} bytes`;
    const advice = hasLines === true ? `: ${LINES_ADVICE}` : "";
    return errorResponse("TOO_LARGE", `Request body is larger ${most}${advice}`);
  }
  const { code } = error;
  const text = code === unreadableType ? "Content-Type cannot be read" : firstLine(error.message);
  return { ...errorResponse("INVALID_ARGUMENT", text), status };
}

/** Creates a client error with an HTTP status that no error code maps to. */
export function errorWithStatus(statusCode: number, message: string): Error {
  return Object.assign(new Error(message), { statusCode });
}

function errorResponse(
  code: ErrorCode,
  message: string,
  details: Readonly<Record<string, unknown>> = {},
): HttpError {
  const reportedDetails = Object.fromEntries(
    Object.entries(details).map(([name, value]) => [name, abbreviated(value)]),
  );
  const error = {
    code,
    message,
    ...(Object.keys(reportedDetails).length === 0 ? {} : { details: reportedDetails }),
  };
  return { status: httpStatusByErrorCode[code], body: { error } };
}

function abbreviated(value: unknown): unknown {
  if (typeof value === "number" || typeof value === "boolean" || value === null) return value;
  if (value === undefined) return undefined;
  if (isDocument(value as BsonValue)) {
    return JSON.parse(printExtendedValue(value as BsonValue)) as unknown;
  }
  const text = abbreviateValue(value);
  return typeof value === "string" && !text.endsWith("…") ? value : text;
}

function isFastifyError(thrown: unknown): thrown is FastifyError {
  if (!isError(thrown) || thrown instanceof CronosError) return false;
  // Test `statusCode` rather than `code`, which errors from the JSON parser lack.
  return "statusCode" in thrown && typeof thrown.statusCode === "number";
}

function firstLine(text: string): string {
  return text.split("\n", 1)[0] ?? text;
}

/** Returns a request's method and URL for the log, with passwords masked. */
export function requestForLog({ method, url }: { readonly method: string; readonly url: string }): {
  readonly method: string;
  readonly url: string;
} {
  return { method, url: redactUrlSecrets(url) };
}
