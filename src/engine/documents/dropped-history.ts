/**
 * Erases the change history of dropped buckets where it takes much of a storage quota, because a
 * user has no other way to free that space. Elsewhere it is kept, so that clients can resume.
 */
import { pushToMapList } from "../../base/maps.ts";
import type { ChangeLog } from "../../models/documents/change-log.ts";
import { containsScope, encodeWatchedScope } from "../../models/documents/change-scope.ts";
import { eraseHistories, measureHistories } from "../../models/documents/erased-changes.ts";
import type { BucketHistories, BucketHistory } from "../../models/documents/erased-changes.ts";
import type { ChangeLogRows } from "../../models/documents/rows.ts";
import type { Clock } from "../../ports/clock.ts";
import type { UpkeepBacklog } from "../../ports/upkeep-backlog.ts";
import type { Shard } from "../../shard/shard.ts";
import type { BucketManager } from "./bucket-manager.ts";
import type { QueryResourceTracker } from "./query-resource-tracker.ts";

/** A client that is reconnecting has this long to read the last changes of a dropped bucket. */
export const DROPPED_HISTORY_MS = 60_000;
/** The share of its quota that a namespace's dropped buckets may keep as history. */
const KEPT_SHARE = 0.1;

export interface StorageQuotas {
  exist(): boolean;
  /** Returns the lowest quota that applies to the namespace with this path, or Infinity. */
  bytesOf(namespace: string): number;
}

export interface DroppedHistoryDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly buckets: BucketManager;
  readonly changes: ChangeLog;
  readonly use: QueryResourceTracker;
  readonly storageQuotas?: StorageQuotas | undefined;
  readonly namespaceId?: ((path: string) => number | undefined) | undefined;
}

/** Yields after each step. Returns true if some history can only be erased later. */
export async function* eraseDroppedHistory(
  deps: DroppedHistoryDependencies,
  backlog: UpkeepBacklog,
  log: ChangeLogRows,
): AsyncGenerator<number, boolean> {
  const { shard, changes, storageQuotas } = deps;
  if (storageQuotas?.exist() !== true) return false;
  if (shard.cause !== undefined) return true;
  const all: BucketHistories = new Map();
  for (let from: number | undefined = 0; from !== undefined;) {
    from = measureHistories(shard.tip, { log, from }, all);
    yield 0;
  }
  const excess = excessHistories(deps, all);
  const erased: BucketHistories = new Map(excess.filter(([, it]) => !isNeeded(deps, it, log)));
  if (erased.size > 0) await shard.execute((tx) => changes.markErased(tx, erased.values(), log));
  for (let next: number | undefined = 0; next !== undefined && erased.size > 0;) {
    const from: number = next;
    next = await shard.executeUpkeep(backlog, (tx) => eraseHistories(tx, { log, from }, erased));
    yield 0;
  }
  return erased.size < excess.length;
}

type Entry = readonly [id: string, history: BucketHistory];

/** Returns the histories of dropped buckets in the namespaces where they exceed `KEPT_SHARE`. */
function excessHistories(deps: DroppedHistoryDependencies, all: BucketHistories): Entry[] {
  const { shard, buckets, storageQuotas, namespaceId } = deps;
  const byNamespace = new Map<string, Entry[]>();
  for (const entry of all) pushToMapList(byNamespace, entry[1].namespace, entry);
  return [...byNamespace].flatMap(([namespace, entries]) => {
    const keptBytes = KEPT_SHARE * (storageQuotas?.bytesOf(namespace) ?? Infinity);
    if (bytesOf(entries) <= keptBytes) return [];
    const id = namespaceId?.(namespace);
    const existing = id === undefined ? [] : buckets.catalog.list(shard.tip, id);
    const uuids = new Set(Array.from(existing, ({ uuid }) => uuid.toString("hex")));
    const dropped = entries.filter(([, { uuid }]) => !uuids.has(uuid));
    return bytesOf(dropped) > keptBytes ? dropped : [];
  });
}

function bytesOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, [, { bytes }]) => sum + bytes, 0);
}

/** Whether the history is recent, or an open feed has not read all of it. */
function isNeeded(
  { clock, use }: DroppedHistoryDependencies,
  history: BucketHistory,
  { start }: ChangeLogRows,
): boolean {
  if (history.lastAt + DROPPED_HISTORY_MS > clock.now()) return true;
  const changed = encodeWatchedScope(history.namespace, history.bucket);
  return [...use.watches].some(({ scope, nextNumber, log }) => {
    if (log.rows.start !== start) return false;
    return nextNumber <= history.lastNumber && containsScope(scope, changed);
  });
}
