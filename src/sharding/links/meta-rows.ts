/** Names the rows of the meta shard that meta-row-replicator.ts copies to all shards. */
import { keyAfterPrefix } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { usersPrefix } from "../../engine/auth/user-store.ts";
import { completedSlotMapVersionKey, slotMapKey } from "../../engine/layout/rows.ts";
import { limitsPrefix } from "../../engine/limits/limit-subject-store.ts";
import { loadedScriptsPrefix } from "../../engine/scripts/script-rows.ts";
import { namespaceRowPrefix, nextNamespaceIdKey } from "../../models/namespaces/rows.ts";
import { rowsWithPrefix } from "../../shard/write-overlay.ts";
import type { WantedRows } from "../../shard/write-overlay.ts";
import type { ReadView, Row } from "../../store/base-tree.ts";

/** A written row, or a deleted row if `value` is undefined. */
export type MetaRowChange = readonly [key: Key, value: Uint8Array | undefined];

export const namespacePrefixes: readonly Key[] = [nextNamespaceIdKey, namespaceRowPrefix];
export const otherPrefixes: readonly Key[] = [
  usersPrefix,
  limitsPrefix,
  loadedScriptsPrefix,
  slotMapKey,
  completedSlotMapVersionKey,
];
export const metaPrefixes: readonly Key[] = [...namespacePrefixes, ...otherPrefixes];
const firstBytes = new Set(metaPrefixes.map((prefix) => prefix.charCodeAt(0)));

export function metaRows(): readonly WantedRows[] {
  return metaPrefixes.map(rowsWithPrefix);
}

export function isMetaRow(key: Key): boolean {
  return firstBytes.has(key.charCodeAt(0)) && metaPrefixes.some((prefix) => key.startsWith(prefix));
}

export function* rowsIn(view: ReadView, prefixes: readonly Key[]): Iterable<Row> {
  for (const prefix of prefixes) yield* view.range(prefix, keyAfterPrefix(prefix));
}
