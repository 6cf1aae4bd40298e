/**
 * Describes why a binding could not write an event, without revealing the payload. Delivery errors
 * are shown to users who may not read payloads. A write error can quote the document or values
 * computed from it, so only messages that are known to be safe are passed on.
 */
import { CronosError } from "../../../base/errors.ts";
import { codeNameOf, mongoCodeOf, mongoErrorCodes } from "../../../mql/mql-error.ts";

/** Creates an error whose message is marked as free of payload data, and so is safe to show. */
export function unwritableEventError(text: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", text, { details: { isWithoutPayload: true } });
}

export function redactedFailureText(error: CronosError): string {
  const { code, kind, details, message } = error;
  const mongoCode = mongoCodeOf(error);
  const isServerError = kind === "retry" || (code === "NOT_FOUND" && mongoCode === undefined);
  if (isServerError || details["isWithoutPayload"] === true) return message;
  if (mongoCode === mongoErrorCodes.DuplicateKey) {
    return `E11000 duplicate key error: index ${String(details["index"])} has the value already`;
  }
  const reason = mongoCode === undefined ? code : `${codeNameOf(mongoCode)} (code ${mongoCode})`;
  return `Document cannot be written: ${reason}`;
}
