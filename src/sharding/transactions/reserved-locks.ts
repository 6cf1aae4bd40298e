/** Applies reservations (row-reservations.ts) to writers that take key locks. */
import type { Key } from "../../base/key.ts";
import { namespaceIdOfMapRow } from "../../models/zmap/rows.ts";
import type { RowReservations } from "../../shard/row-reservations.ts";

/** Returns a promise if a writer must wait before it locks these names, or all keys if undefined. */
export function whenLocksUnreserved(
  reservations: RowReservations,
  names: readonly Key[] | undefined,
): Promise<void> | undefined {
  if (reservations.isEmpty) return undefined;
  if (names === undefined) return reservations.whenNamespaceFree("all");
  // The lock names of an ordered map are stripes, which do not identify its rows.
  for (const id of new Set(names.map(namespaceIdOfMapRow))) {
    const reserved = id === undefined ? undefined : reservations.whenNamespaceFree(id);
    if (reserved !== undefined) return reserved;
  }
  return reservations.whenFree(names);
}
