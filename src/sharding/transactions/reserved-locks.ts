/** Applies reservations (row-reservations.ts) to writers that take key locks. */
import { isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { namespaceIdOfMapRow } from "../../models/zmap/rows.ts";
import { RETRY_PRIORITY_WAITS_MAX } from "../../shard/retry-priorities.ts";
import type { RowReservations } from "../../shard/row-reservations.ts";
import { abortReasonKeysReserved } from "../links/local-shard.ts";

/**
 * Returns a promise if a writer must wait before it locks these names, or all keys if undefined.
 * No lock names the documents that it may write in the namespace `documentsOf`.
 */
export function whenLocksUnreserved(
  reservations: RowReservations,
  names: readonly Key[] | undefined,
  documentsOf?: number,
): Promise<void> | undefined {
  if (reservations.isEmpty) return undefined;
  if (names === undefined) return reservations.whenNamespaceFree("all");
  // The lock names of an ordered map are stripes, which do not identify its rows.
  for (const id of new Set(names.map(namespaceIdOfMapRow)).add(documentsOf)) {
    const reserved = id === undefined ? undefined : reservations.whenNamespaceFree(id);
    if (reserved !== undefined) return reserved;
  }
  return reservations.whenFree(names);
}

/**
 * Begins a transaction, and again after `waits` if a reservation has aborted it. The last attempt
 * ignores reservations, so that they cannot starve it.
 */
export async function respectingReservations<T>(
  begin: (mayWait: boolean) => Promise<T>,
  waits: () => readonly Promise<void>[],
): Promise<T> {
  for (let left = RETRY_PRIORITY_WAITS_MAX; ; left--) {
    try {
      return await begin(left > 0);
    } catch (error) {
      if (!isCronosError(error) || error.details["why"] !== abortReasonKeysReserved) throw error;
    }
    // The next attempt reports a shard that cannot be reached.
    await Promise.allSettled(waits());
  }
}
