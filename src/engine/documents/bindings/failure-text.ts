/**
 * Why a binding could not write an event, without anything of its payload: errors of deliveries are
 * shown to users who may not see payloads. Any error of a write may quote the document, or values
 * that were computed from it, so a message is kept only if it is known to have none.
 */
import { CronosError } from "../../../base/errors.ts";
import { codeNameOf, mongoCodeOf, mongoCodes } from "../../../mql/mql-error.ts";

/** An error of an event, whose text has nothing of the payload. */
export function unwritable(text: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", text, { details: { isWithoutPayload: true } });
}

export function failureText(error: CronosError): string {
  const { code, kind, details, message } = error;
  const mongoCode = mongoCodeOf(error);
  const isOfServer = kind === "retry" || (code === "NOT_FOUND" && mongoCode === undefined);
  if (isOfServer || details["isWithoutPayload"] === true) return message;
  if (mongoCode === mongoCodes.DuplicateKey) {
    return `E11000 duplicate key error: index ${String(details["index"])} has the value already`;
  }
  const reason = mongoCode === undefined ? code : `${codeNameOf(mongoCode)} (code ${mongoCode})`;
  return `Document cannot be written: ${reason}`;
}
