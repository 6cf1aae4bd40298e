/**
 * Repairs each damaged row of the store with the first method that applies:
 *
 *   log      restore the newest value from the log
 *   byte     correct the single wrong byte that explains the checksum mismatch
 *   rebuilt  derive the value from other rows (rebuild-row.ts)
 *   lost     delete the row
 */
import { isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { describeRowInView } from "../../engine/open/row-names.ts";
import type { Log } from "../../log/log.ts";
import { decodeMutations } from "../../log/mutation-codec.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { repairRow } from "../../store/lmdb/repair-row.ts";
import type { DamagedRow } from "../../store/lmdb/repair-row.ts";
import { rewindConsumerGroups } from "./rewind-groups.ts";
import { rebuildDerivedRow } from "./rebuild-row.ts";

/**
 * The recovered state of each damaged row, or undefined if it is unknown. A null value means that
 * the row was deleted.
 */
export type RecoveredRows = ReadonlyMap<Key, RecoveredRow>;

type RecoveredRow =
  | { readonly source: "log"; readonly value: Uint8Array | null }
  | { readonly source: "byte"; readonly value: Uint8Array | null; readonly key: Key }
  | undefined;

export interface RowRepairReport {
  readonly repaired: readonly string[];
  readonly lost: readonly string[];
}

/** Recovers the values of damaged rows from the shard's log, or by correcting a single byte. */
export async function recoverRowValues(
  damaged: readonly DamagedRow[],
  log: Log,
): Promise<RecoveredRows> {
  const found = damaged.map((row) => ({ key: row.key, corrected: repairRow(row) }));
  const keys = found.flatMap(({ key, corrected }) => (corrected ? [key, corrected.key] : [key]));
  const logged = await newestInLog(log, new Set(keys));
  return new Map(
    found.map(({ key, corrected }): [Key, RecoveredRow] => {
      // If the key itself was damaged, look up the corrected key in the log instead.
      if (corrected !== undefined && corrected.key !== key) {
        const newest = logged.get(corrected.key);
        const value = newest === undefined ? corrected.value : newest;
        return [key, { source: "byte", key: corrected.key, value }];
      }
      const value = logged.get(key);
      if (value !== undefined) return [key, { source: "log", value }];
      return [key, corrected && { source: "byte", ...corrected }];
    }),
  );
}

/** Rewrites or deletes each damaged row, and returns a message for each. */
export function repairRows(tx: Transaction, rows: RecoveredRows): RowRepairReport {
  const names = new Map(
    Array.from(rows, ([key, known]) => {
      return [key, capital(describeRowInView(tx, known?.source === "byte" ? known.key : key))];
    }),
  );
  const repaired: string[] = [];
  const lost: string[] = [];
  // Find corrupted keys that now equal the key of an intact row, so that this row is not deleted.
  const taken = new Set([...rows.keys()].filter((key) => isIntact(tx, key)));
  for (const [key, known] of rows) {
    if (!taken.has(key)) tx.delete(key);
    if (known === undefined) continue;
    const isByte = known.source === "byte";
    const right = isByte ? known.key : key;
    // If an intact row exists under the corrected key, it was written later and takes precedence.
    const isOutdated = right !== key && isIntact(tx, right);
    if (known.value !== null && !isOutdated) tx.put(right, known.value);
    const how = isByte ? "one wrong byte was corrected" : "its newest value was in the log";
    repaired.push(`${names.get(key)}: ${how}`);
  }
  for (const [key, known] of rows) {
    if (known !== undefined) continue;
    const value = taken.has(key) ? undefined : rebuildDerivedRow(tx, key);
    if (value !== undefined) tx.put(key, value);
    if (value === undefined) {
      lost.push(`${names.get(key)}`);
      if (!taken.has(key)) rewindConsumerGroups(tx, key);
    } else repaired.push(`${names.get(key)}: rebuilt from other rows`);
  }
  return { repaired, lost };
}

/** Returns true if the row exists and is not corrupt. */
function isIntact(tx: Transaction, key: Key): boolean {
  try {
    return tx.get(key) !== undefined;
  } catch (error) {
    if (isCronosError(error, "CORRUPTION")) return false;
    throw error;
  }
}

function capital(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Returns the newest value of each key that appears in the log, or null if the key was deleted. */
async function newestInLog(log: Log, keys: ReadonlySet<Key>): Promise<Map<Key, Uint8Array | null>> {
  const newest = new Map<Key, Uint8Array | null>();
  const noteDeleted = (key: Key): void => void (keys.has(key) && newest.set(key, null));
  if (keys.size === 0) return newest;
  for await (const { body } of log.read(log.first)) {
    decodeMutations(body, {
      // Copy the value, because the record's body is only valid during this call.
      put: (key, value) => void (keys.has(key) && newest.set(key, Buffer.from(value))),
      delete: noteDeleted,
      deleteRange: (start, end) => {
        for (const key of keys) {
          if (key >= start && (end === undefined || key < end)) noteDeleted(key);
        }
      },
    });
  }
  return newest;
}
