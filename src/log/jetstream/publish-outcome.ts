/**
 * Classifies a publish that was not acknowledged. Only "wrong last sequence" and refusals for lack
 * of space or permission prove that the message was not stored. After anything else (a timeout, no
 * responders during an election, an unknown error), the caller must check the stream.
 */
import { JetStreamApiCodes, JetStreamApiError } from "@nats-io/jetstream";
import { InvalidArgumentError, PermissionViolationError } from "@nats-io/transport-node";
import { isError } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";
import type { ErrorCode } from "../../base/errors.ts";
import type { PublishOutcome } from "./shard-stream.ts";

/** The JetStream error codes, other than sequence mismatches, that mean a definite refusal. */
const refusalCodes: ReadonlyMap<number, ErrorCode> = new Map<number, ErrorCode>([
  [10002, "DISK_FULL"], // resource limits exceeded for account
  [10023, "DISK_FULL"], // insufficient resources
  [10028, "DISK_FULL"], // memory resource limits exceeded for account
  [10047, "DISK_FULL"], // insufficient storage resources available
  [10054, "TOO_LARGE"], // message size exceeds maximum allowed
  [10077, "DISK_FULL"], // the stream has reached its byte limit
]);

const FULL_ADVICE = "; the NATS servers are full. If that lasts, allow JetStream more storage";

/** Returns the outcome of a publish to `stream` that ended with `error`. */
export function publishOutcomeOfError(stream: string, error: unknown): PublishOutcome {
  if (error instanceof JetStreamApiError && isWrongLastSequence(error))
    return { kind: "out of turn" };
  const code = certainCode(error);
  if (code === undefined) return { kind: "unknown", cause: error };
  const text = isError(error) ? error.message : String(error);
  return { kind: "refused", error: appendRefusedError(code, stream, { text, cause: error }) };
}

export function appendRefusedError(
  code: ErrorCode,
  stream: string,
  reason: { readonly text: string; readonly cause?: unknown },
): CronosError {
  const advice = code === "DISK_FULL" ? FULL_ADVICE : "";
  const text = `Cannot append to stream ${stream}: ${reason.text}${advice}`;
  return new CronosError(code, text, { cause: reason.cause, details: { stream } });
}

function isWrongLastSequence({ code }: JetStreamApiError): boolean {
  return (
    code === JetStreamApiCodes.StreamWrongLastSequence ||
    code === JetStreamApiCodes.StreamWrongLastSequenceUnknown
  );
}

function certainCode(error: unknown): ErrorCode | undefined {
  if (error instanceof JetStreamApiError) return refusalCodes.get(error.code);
  // The NATS client sometimes wraps a request's error, so check the cause as well.
  const cause = isError(error) ? error.cause : undefined;
  for (const each of [error, cause]) {
    if (each instanceof InvalidArgumentError) return "TOO_LARGE";
    if (each instanceof PermissionViolationError) return "UNAUTHENTICATED";
  }
  return undefined;
}
