/**
 * Removes this shard's keys and ordered maps of purged namespaces, in slices. Namespace ids are
 * never reused.
 *
 * Each operation looks at the namespaces of the tip. If the record of a purge is lost, so is the
 * later record that deletes the data.
 */
import { readKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { removeKeysInNamespace } from "../../models/keys/generic.ts";
import { keyCountPrefix, keyCountPrefixEnd, Keyspace } from "../../models/keys/rows.ts";
import { baseNamespaceId } from "../../models/namespaces/databases.ts";
import { nextNamespaceId } from "../../models/namespaces/namespaces.ts";
import { namespaceIdTable } from "../../models/namespaces/paths-by-id.ts";
import { globalNamespaceId } from "../../models/namespaces/rows.ts";
import { nextUpkeepSlice } from "../../ports/scheduler.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { dropOrderedMaps } from "./drop-maps.ts";
import { firstHomeRows } from "./home-rows.ts";
import type { LocalShardDependencies } from "./local-shard.ts";

const STEP_KEYSPACES = 256;

export interface PurgedDataDependencies extends Pick<LocalShardDependencies, "shard" | "clock"> {
  /** Whether the copy of the namespaces may lack rows, in which case nothing is removed. */
  readonly isOutdated: () => boolean;
}

export async function dropPurgedOrderedMaps(deps: PurgedDataDependencies): Promise<void> {
  if (deps.isOutdated() || firstHomeRows(deps.shard.tip) === undefined) return;
  await deps.shard.idIndexes.of(namespaceIdTable).load();
  await dropOrderedMaps(deps, (id) => isPurged(deps, id));
}

export async function dropPurgedKeys(deps: PurgedDataDependencies): Promise<void> {
  const { shard, clock } = deps;
  const step = (tx: Transaction, start: Key): Key | undefined => {
    const page = [...tx.range(start, keyCountPrefixEnd, { limit: STEP_KEYSPACES })];
    for (const [key] of page) {
      const id = readKeyU32(key, keyCountPrefix.length);
      if (isPurged(deps, id)) removeKeysInNamespace(tx, new Keyspace(id));
    }
    return page.length < STEP_KEYSPACES ? undefined : `${page.at(-1)?.[0]}\0`;
  };
  await shard.idIndexes.of(namespaceIdTable).load();
  for (let from: Key | undefined = keyCountPrefix; from !== undefined;) {
    const start: Key = from;
    from = await shard.execute((tx) => step(tx, start));
    if (from !== undefined) await nextUpkeepSlice(clock, "removing the keys of purged namespaces");
  }
}

function isPurged({ shard, isOutdated }: PurgedDataDependencies, namespaceId: number): boolean {
  const id = baseNamespaceId(namespaceId);
  if (id === globalNamespaceId || isOutdated()) return false;
  if (shard.idIndexes.of(namespaceIdTable).keyOf(id) !== undefined) return false;
  // Higher ids are new, not purged. A transaction can write their data before the namespace's row
  // arrives from the meta shard.
  return id < nextNamespaceId(shard.tip);
}
