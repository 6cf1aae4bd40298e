/**
 * Creates the errors for refused responses to a delivery. All have the code NOT_FOUND. `isSettled`
 * in the details means that an outcome of this attempt is already stored, which a client needs to
 * know when it retries its response.
 */
import { CronosError } from "../../../base/errors.ts";

export function expiredDeliveryIdError(id: string): CronosError {
  const state =
    "its lease expired, it was already settled, its event was cancelled or replaced, or its " +
    "group was moved. Pass the event or its deliveryId, not the event's id";
  const text = `Unknown or expired delivery id, nothing was written: ${state}`;
  return new CronosError("NOT_FOUND", text, { details: { word: "NOSUCHDELIVERY", id } });
}

export function unknownDeliveryError(details: { readonly isSettled?: true } = {}): CronosError {
  const text =
    "Delivery is unknown: its lease expired, or its event was already settled, or was cancelled, " +
    "replaced or moved";
  return new CronosError("NOT_FOUND", text, { details });
}

export function alreadyRedeliveredError(): CronosError {
  const text = "Delivery has expired: its lease ran out, and another consumer now has its event";
  return new CronosError("NOT_FOUND", text);
}
