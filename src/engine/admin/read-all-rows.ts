/** Finds damage in rows that nobody asks for: each read verifies their checksums. */
import type { Key } from "../../base/key.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { Slices, turn } from "../../store/runs/slices.ts";

/**
 * Reads in slices, each from what `view` then returns, so that no old state is held. Resolves with
 * false if that is undefined before the end. Rejects with CORRUPTION.
 */
export async function readAllRows(view: () => ReadView | undefined): Promise<boolean> {
  for (let from: Key | undefined = ""; from !== undefined; await turn()) {
    const rows = view();
    if (rows === undefined) return false;
    from = readSlice(rows, from);
  }
  return true;
}

/** Returns the key to go on with. */
export function readSlice(rows: ReadView, from: Key): Key | undefined {
  const slices = new Slices();
  for (const [key, value] of rows.range(from, undefined)) {
    if (slices.isDone(value.length) && key !== from) return key;
  }
  return undefined;
}
