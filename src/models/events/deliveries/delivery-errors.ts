/**
 * Why an answer for a delivery is refused. All are NOT_FOUND. Only `isSettled` in the details means
 * that the end of this attempt is stored, which is what a client that repeats its answer asks.
 */
import { CronosError } from "../../../base/errors.ts";

export function takenAway(id: string): CronosError {
  const state =
    "its lease ran out, it was answered before, its event was cancelled or replaced, or its " +
    "group was moved. Pass the event or its deliveryId, not the event's id";
  const text = `Delivery is not with its consumer any more, and nothing was written: ${state}`;
  return new CronosError("NOT_FOUND", text, { details: { word: "NOSUCHDELIVERY", id } });
}

export function notFound(details: { readonly isSettled?: true } = {}): CronosError {
  const text =
    "Delivery is unknown: its lease ran out, or its event was already settled, " +
    "or was cancelled, replaced or moved";
  return new CronosError("NOT_FOUND", text, { details });
}

export function withAnother(): CronosError {
  const text = "Delivery is over: its lease ran out, and its event is with another consumer now";
  return new CronosError("NOT_FOUND", text);
}
