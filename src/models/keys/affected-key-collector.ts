/**
 * Collects the keys to which a set of rows belongs. Each key is identified by the row key of its
 * header, which includes the namespace. Rows of other models and derived rows (expiry, counts) are
 * ignored.
 */
import { encodeKeyBytes, keyAfterPrefix, readKeyBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { rowsWithPrefix } from "../../shard/write-overlay.ts";
import type { WantedRows, WriteSink } from "../../shard/write-overlay.ts";
import { keyCountPrefix, expiryPrefix, fieldRowPrefix, headerRowPrefix } from "./rows.ts";

/** Where the namespace's id ends in a row key. */
const NAMESPACE_END = 6;

/** The rows that the collector does not ignore. */
export const rowsOfAllKeys: WantedRows = { start: headerRowPrefix, end: expiryPrefix };

export class AffectedKeyCollector implements WriteSink {
  /** The header row keys of the affected keys, or undefined if any key may be affected. */
  names: Set<Key> | undefined = new Set();

  /** A sink for rows that were read. Reading the key count makes the reader depend on all keys. */
  readonly reads: WriteSink = {
    put: (row) => this.reads.delete(row),
    delete: (row) => (row.startsWith(keyCountPrefix) ? (this.names = undefined) : this.put(row)),
    deleteRange: (start, end) => this.deleteRange(start, end),
  };

  put(row: Key): void {
    if (row.startsWith(headerRowPrefix)) this.names?.add(row);
    else if (row.startsWith(fieldRowPrefix)) this.names?.add(hashOf(row).name);
  }

  delete(row: Key): void {
    this.put(row);
  }

  deleteRange(start: Key, end: Key | undefined): void {
    if (start >= expiryPrefix || (end !== undefined && end <= headerRowPrefix)) return;
    const isHashRange = start.startsWith(fieldRowPrefix) && start.length > NAMESPACE_END;
    const hash = isHashRange ? hashOf(start) : undefined;
    if (hash !== undefined && end !== undefined && end <= hash.end) this.names?.add(hash.name);
    else this.names = undefined;
  }
}

/** Returns the rows for which the collector adds `name`. */
export function rowsOfAffectedKey(name: Key): readonly WantedRows[] {
  const namespace = name.slice(headerRowPrefix.length, NAMESPACE_END);
  const fields = fieldRowPrefix + namespace + encodeKeyBytes(name.slice(NAMESPACE_END));
  return [name, rowsWithPrefix(fields)];
}

function hashOf(field: Key): { readonly name: Key; readonly end: Key } {
  const { bytes, next } = readKeyBytes(field, NAMESPACE_END);
  const name = headerRowPrefix + field.slice(fieldRowPrefix.length, NAMESPACE_END) + bytes;
  return { name, end: keyAfterPrefix(field.slice(0, next)) as Key };
}
