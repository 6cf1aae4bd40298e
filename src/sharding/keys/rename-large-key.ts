/**
 * Renames a key to a name on another shard if its rows do not fit into one transaction. As in a move
 * of a slot, the rows are sent ahead while both names are locked (moves/incoming-elements.ts). The
 * transaction then writes only the headers, and deletes the old rows as one range.
 */
import { must } from "../../base/assert.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { finishSteps } from "../../base/steps.ts";
import { partlyMigratedKeyPrefix } from "../../engine/layout/rows.ts";
import { renameKey } from "../../models/keys/generic.ts";
import type { RenameKeyRequest } from "../../models/keys/generic.ts";
import { elementsPrefix } from "../../models/keys/key-types.ts";
import { findLiveKeyHeader } from "../../models/keys/keys.ts";
import type { CrossShardCoordinator } from "../transactions/coordinator.ts";
import type { CrossShardKeyRunner } from "./cross-shard-key-runner.ts";
import { CALL_ITEMS_MAX } from "./several-keys.ts";

const PAGE_BYTES = 512 * 1024;

/**
 * Works like renameKey(). It must be the only operation of a locked transaction, whose snapshot does
 * not contain the rows that are sent ahead.
 */
export async function renameLargeKey(
  coordinator: CrossShardCoordinator,
  work: CrossShardKeyRunner,
  request: RenameKeyRequest,
): Promise<boolean> {
  const { session } = coordinator.branch;
  const { from, to, onlyIfAbsent } = request;
  const source = await work.complete([from, to], () =>
    session.write((tx) => {
      const keys = session.keys();
      if (onlyIfAbsent && findLiveKeyHeader(tx, keys, to) !== undefined) return undefined;
      const header = findLiveKeyHeader(tx, keys, from);
      return header && elementsPrefix(keys.space, from, header);
    }),
  );
  const copyId = source === undefined ? undefined : await sendRows(coordinator, source, request);
  return work.complete([], () =>
    session.write((tx) => finishSteps(renameKey(tx, session.keys(), { ...request, copyId }))),
  );
}

/** Copies the rows with the prefix `source` to the shard of the new name, and returns their new id. */
async function sendRows(
  coordinator: CrossShardCoordinator,
  source: Key,
  { from, to }: RenameKeyRequest,
): Promise<Key> {
  const { session } = coordinator.branch;
  const { space, watcher } = session.keys();
  const id = watcher.newId();
  const name = space.header(to);
  const prefix = space.elements + id;
  const use = { namespace: session.namespaceName, keys: [] };
  const reading = { ...use, shard: coordinator.ownerOf(from), isWrite: false };
  const writing = { ...use, shard: coordinator.ownerOf(to), isWrite: true };
  // The key's lock protects the rows, so the commit need not compare all of them again.
  const how = { readsAhead: false, locksAllKeys: true, rowsMax: CALL_ITEMS_MAX };
  const end = must(keyAfterPrefix(source));
  for (let start = source; start < end;) {
    await coordinator.pause();
    const range = { start, end, reverse: false, bytes: PAGE_BYTES };
    const [reply] = await coordinator.operate(reading, "readRows", [range], how);
    const page = must(reply?.[1]);
    const rows = page.rows.map(([row, value]) => [row.slice(source.length), value] as const);
    await coordinator.sendAhead(writing.shard, { name, prefix, rows, replaces: true });
    start = page.end;
  }
  await coordinator.operate(writing, "writeRows", [[partlyMigratedKeyPrefix + name]]);
  return id;
}
