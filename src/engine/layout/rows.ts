/**
 * The bookkeeping rows of a shard in a sharded database. Every row key starts with "X" and the
 * number of its kind. See docs/design/formats/shards.md for details.
 *
 *   kind         row key after "X" + kind   value
 *   0  identity  nothing                    JSON of ShardIdentity; not on the meta shard
 *   1  map       nothing                    JSON of StoredPlacement
 *   2  prepared  id of a transaction        u32 n, n bytes JSON of PreparedTransactionHeader, mutations
 *   3  decision  id of a transaction        empty: the transaction is committed
 *   4  arriving  row key of a header        empty: the key has fields here, but no header yet
 *   5  plan      nothing                    JSON of StoredPlan (plan.ts)
 *   6  points    nothing                    JSON of StoredSlotMap: the placement of points
 *   7  left      nothing                    JSON of StoredSlotMap whose sources still have old points
 *   8  bypass    nothing                    JSON (series/standing/feed-bypass.ts)
 *   9  ahead     nothing                    JSON of StoredPlacement that maps are being copied for
 *   10 arrived   number of a source, u8     JSON: last version for which its maps were received
 *   11 lead      nothing                    see shard/stamps.ts
 *   12 log end   number of a shard, u8      JSON of LogEnd (shard-rollback-detector.ts): that shard's log end
 *                nothing                    JSON of RollbackDetectionState
 *   13 reached   nothing                    JSON: the last map version whose moves are complete
 *   14 compact   nothing                    see shard/compaction-requests.ts
 *   15 move      kind of item, number u32   JSON of MoveRequest (move-queue.ts)
 *   16 sweep     kind of item, number u32   JSON of SweepRequest (home-sweeper.ts)
 *   17 exempt    kind of item, its id       JSON: the number of the newest sweep that skips it
 */
import { CronosError } from "../../base/errors.ts";
import { keyAfterPrefix, encodeKeyU8 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { SlotMap } from "../../cluster/slot-map.ts";
import type { StoredSlotMap } from "../../cluster/slot-map.ts";
import { decodeJsonRowValue } from "../../models/events/topics/rows.ts";
import type { ReadView, Row } from "../../store/base-tree.ts";
import { ShardPlacement } from "./placement.ts";
import type { StoredPlacement } from "./placement.ts";

export const shardIdentityKey: Key = `X${encodeKeyU8(0)}`;
export const slotMapKey: Key = `X${encodeKeyU8(1)}`;
export const preparedTransactionPrefix: Key = `X${encodeKeyU8(2)}`;
export const commitDecisionPrefix: Key = `X${encodeKeyU8(3)}`;
export const partlyMigratedKeyPrefix: Key = `X${encodeKeyU8(4)}`;
export const shardPlanKey: Key = `X${encodeKeyU8(5)}`;
export const pointsSlotMapKey: Key = `X${encodeKeyU8(6)}`;
export const pointCleanupSlotMapKey: Key = `X${encodeKeyU8(7)}`;
export const seriesFeedBypassKey: Key = `X${encodeKeyU8(8)}`;
export const pendingShardPlacementKey: Key = `X${encodeKeyU8(9)}`;
export const zmapMigrationReceiptPrefix: Key = `X${encodeKeyU8(10)}`;
export const shardLogEndKeyPrefix: Key = `X${encodeKeyU8(12)}`;
export const completedSlotMapVersionKey: Key = `X${encodeKeyU8(13)}`;
export const queuedMovePrefix: Key = `X${encodeKeyU8(15)}`;
export const homeSweepPrefix: Key = `X${encodeKeyU8(16)}`;
export const sweepExemptionPrefix: Key = `X${encodeKeyU8(17)}`;

export const noBytes = new Uint8Array(0);

export interface ShardIdentity {
  /** The id of the database; see database-id.ts. */
  readonly database: string;
  readonly shard: number;
}

export function readShardIdentity(view: ReadView): ShardIdentity | undefined {
  const row = view.get(shardIdentityKey);
  return row && decodeJsonRowValue<ShardIdentity>(row);
}

export function decodeSlotMap(row: Uint8Array | undefined): SlotMap {
  return new SlotMap(row && decodeJsonRowValue<StoredSlotMap>(row));
}

export function decodePlacement(row: Uint8Array | undefined): ShardPlacement {
  return new ShardPlacement(row && decodeJsonRowValue<StoredPlacement>(row));
}

/** Returns a function that reads the stored slot map, and decodes it only if it has changed. */
export function createPlacementReader(): (view: ReadView) => ShardPlacement {
  let known: { readonly row: Uint8Array; readonly map: ShardPlacement } | undefined;
  return (view) => {
    const row = view.get(slotMapKey);
    if (known === undefined || Buffer.compare(row ?? noBytes, known.row) !== 0)
      known = { row: Buffer.from(row ?? noBytes), map: decodePlacement(row) };
    return known.map;
  };
}

/**
 * Returns true if all keys, ordered maps and points have moved to the shards that this version of
 * the hash slot map assigns them to.
 */
export function isSlotMigrationComplete(view: ReadView, version: number): boolean {
  const row = view.get(completedSlotMapVersionKey);
  return (row === undefined ? 0 : decodeJsonRowValue<number>(row)) === version;
}

/** Returns the rows that have the prefix, with the prefix stripped from their keys. */
export function rowsWithPrefix(view: ReadView, prefix: Key, limit = Infinity): Row[] {
  return Array.from(view.range(prefix, keyAfterPrefix(prefix), { limit }), ([key, value]): Row => {
    return [key.slice(prefix.length), value];
  });
}

/**
 * Returns the number of shards that may hold keys, maps or points. `view` must be the meta shard's.
 */
export function storedShardCount(view: ReadView): number {
  const keys = [slotMapKey, pendingShardPlacementKey, pointsSlotMapKey, pointCleanupSlotMapKey];
  return Math.max(...keys.map((key) => decodePlacement(view.get(key)).shards.length));
}

/** Throws INVALID_ARGUMENT if the view is only one shard of a sharded database. */
export function checkUnsharded(view: ReadView, path: string): void {
  const identity = readShardIdentity(view);
  const count = storedShardCount(view);
  if (identity === undefined && count === 1) return;
  const text =
    identity === undefined
      ? `Database in ${path} has ${count} shards: use it through cronosdb serve, which with ` +
        "--processes 1 makes one of them"
      : `Directory ${path} has only shard ${identity.shard} of a database: name the one above ` +
        "shards/";
  throw new CronosError("INVALID_ARGUMENT", text, { details: { path } });
}
