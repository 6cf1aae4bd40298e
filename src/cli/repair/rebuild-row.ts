/** Derives the value of a damaged row from other rows, for `cronosdb repair`. */
import type { Key } from "../../base/key.ts";
import { rebuildKeyspaceRow } from "../../models/keys/rebuild-row.ts";
import { keysModelPrefix } from "../../models/keys/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { rebuildCounterRow } from "./rebuild-counters.ts";

/** Returns the row's value, or undefined if it cannot be derived. */
export function rebuildDerivedRow(view: ReadView, row: Key): Uint8Array | undefined {
  return row.startsWith(keysModelPrefix)
    ? rebuildKeyspaceRow(view, row)
    : rebuildCounterRow(view, row);
}
