/**
 * Why an answer for a delivery is refused. All are NOT_FOUND. Only `isSettled` in the details means
 * that the end of this attempt is stored, which is what a client that repeats its answer asks.
 */
import { CronosError } from "../../../base/errors.ts";

export function takenAway(id: string): CronosError {
  const state =
    "its lease expired, it was already settled, its event was cancelled or replaced, or its " +
    "group was moved. Pass the event or its deliveryId, not the event's id";
  const text = `Unknown or expired delivery id, nothing was written: ${state}`;
  return new CronosError("NOT_FOUND", text, { details: { word: "NOSUCHDELIVERY", id } });
}

export function notFound(details: { readonly isSettled?: true } = {}): CronosError {
  const text =
    "Delivery is unknown: its lease expired, or its event was already settled, or was cancelled, " +
    "replaced or moved";
  return new CronosError("NOT_FOUND", text, { details });
}

export function withAnother(): CronosError {
  const text = "Delivery has expired: its lease ran out, and another consumer now has its event";
  return new CronosError("NOT_FOUND", text);
}
