/**
 * Why an answer for a delivery is refused. All are NOT_FOUND. Only `isSettled` in the details means
 * that the end of this attempt is stored, which is what a client that repeats its answer asks.
 */
import { CronosError } from "../../../base/errors.ts";

export function takenAway(id: string): CronosError {
  const state =
    "its time ran out, it was answered before, or its group was moved. " +
    "Pass the event, or its deliveryId: the id of an event is none";
  const text = `Delivery is not with its consumer any more, and nothing was written: ${state}`;
  return new CronosError("NOT_FOUND", text, { details: { word: "NOSUCHDELIVERY", id } });
}

export function notFound(details: { readonly isSettled?: true } = {}): CronosError {
  const text = "Delivery is unknown: its event is settled or was moved";
  return new CronosError("NOT_FOUND", text, { details });
}

export function withAnother(): CronosError {
  return new CronosError("NOT_FOUND", "Delivery is over: its event is with another consumer now");
}
