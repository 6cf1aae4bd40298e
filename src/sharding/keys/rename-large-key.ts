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
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import type { Keyspace } from "../../models/keys/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { abortReasonNamespacesChanged, transactionAbortedError } from "../links/local-shard.ts";
import type { CrossShardCoordinator } from "../transactions/coordinator.ts";
import type { CrossShardKeyRunner } from "./cross-shard-key-runner.ts";
import { CALL_ITEMS_MAX } from "./several-keys.ts";

const PAGE_BYTES = 512 * 1024;

interface SourceRows {
  readonly space: Keyspace;
  /** The common prefix of the rows, which includes the id of their namespace. */
  readonly prefix: Key;
}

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
  const source = await work.complete([request.from, request.to], () =>
    session.write((tx) => findSourceRows(tx, session.keys(), request)),
  );
  const copyId = source && (await sendRows(coordinator, source, request));
  return work.complete([], () =>
    session.write((tx) => {
      const keys = session.keys();
      // The locks do not keep another namespace from taking the name of this one during the copy.
      if (findSourceRows(tx, keys, request)?.prefix !== source?.prefix)
        throw transactionAbortedError(abortReasonNamespacesChanged);
      return finishSteps(renameKey(tx, keys, { ...request, copyId }));
    }),
  );
}

/** Returns undefined if the command has no rows to copy. */
function findSourceRows(
  view: ReadView,
  keys: KeyOperationContext,
  { from, to, onlyIfAbsent }: RenameKeyRequest,
): SourceRows | undefined {
  if (onlyIfAbsent && findLiveKeyHeader(view, keys, to) !== undefined) return undefined;
  const { space } = keys;
  const header = findLiveKeyHeader(view, keys, from);
  const prefix = header && elementsPrefix(space, from, header);
  return prefix === undefined ? undefined : { space, prefix };
}

/** Copies the rows to the shard of the new name, and returns their new id. */
async function sendRows(
  coordinator: CrossShardCoordinator,
  { space, prefix: source }: SourceRows,
  { from, to }: RenameKeyRequest,
): Promise<Key> {
  const { session } = coordinator.branch;
  const id = session.keys().watcher.newId();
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
