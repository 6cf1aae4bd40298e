/** Splits writes and deletes of points among the shards that store their series. */
import { pushToMapList } from "../../../base/maps.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { SlotMap } from "../../../cluster/slot-map.ts";
import type { Tags } from "../../../influxql/select-data-source.ts";
import { isTagReference } from "../../../influxql/select/plan/predicate.ts";
import { childExpressions } from "../../../influxql/walk.ts";
import { splitIds } from "../../../models/series/index/series-ids.ts";
import { filterIdsInSteps } from "../../../models/series/index/series-id-steps.ts";
import { splitBatchByShard } from "../../../models/series/lines/split-batch.ts";
import type { OutboxEntry } from "../../../models/series/points/outbox-entry.ts";
import type { PointRemoval } from "../../../models/series/points/point-removal-log.ts";
import type { FieldCondition, PointDeleteRequest } from "./point-store.ts";
import type { PointsBySeriesAndTime } from "./point-views.ts";
import { seriesHashSlot } from "./point-calls.ts";
import type { KeyedOutboxEntry } from "./point-calls.ts";

/** The maximum number of points that one outbox entry removes. */
const REMOVED_POINTS_MAX = 20_000;
/** Encoding or decoding a tag of this many series takes about 10 ms. */
export const TAGGED_SERIES_MAX = 8_192;

/** Splits outbox entries by shard, keeping their order. */
export function splitOutboxByShard(
  entries: readonly KeyedOutboxEntry[],
  map: SlotMap,
): Map<number, KeyedOutboxEntry[]> {
  const byShard = new Map<number, KeyedOutboxEntry[]>();
  for (const [key, entry] of entries) {
    for (const [shard, part] of splitEntryByShard(entry, map)) {
      if (!byShard.has(shard)) byShard.set(shard, []);
      byShard.get(shard)?.push([key, part]);
    }
  }
  return byShard;
}

/**
 * Splits an entry into at most one part per shard, because a shard marks the whole entry as applied
 * when it applies a part.
 */
function splitEntryByShard(entry: OutboxEntry, map: SlotMap): (readonly [number, OutboxEntry])[] {
  if (entry.kind === "points") {
    const { batch } = entry;
    const parts = map.isMoving
      ? map.shards.flatMap((shard) => {
          return [
            ...splitBatchByShard(batch, (id) => (storesSeries(map, shard, id) ? shard : undefined)),
          ];
        })
      : [...splitBatchByShard(batch, (id) => map.ownerOf(seriesHashSlot(id)))];
    return parts.map(([shard, part]) => [shard, { kind: "points", batch: part }]);
  }
  return map.shards.flatMap((shard): (readonly [number, OutboxEntry])[] => {
    const isOwn = (id: number): boolean => storesSeries(map, shard, id);
    if (entry.kind === "drop") {
      const seriesIds = entry.dropped.seriesIds?.filter(isOwn);
      const dropped = { ...entry.dropped, seriesIds };
      return seriesIds?.length === 0 ? [] : [[shard, { kind: "drop", dropped }]];
    }
    const removals = entry.removals
      .map((removal) => ({ ...removal, seriesIds: removal.seriesIds.filter(isOwn) }))
      .filter(({ seriesIds }) => seriesIds.length > 0);
    return removals.length === 0 ? [] : [[shard, { kind: "removals", removals }]];
  });
}

/** Groups deletes, so that a shard commits many of them together. */
export function* batchDeletes(
  deletes: readonly PointDeleteRequest[],
): Iterable<PointDeleteRequest[]> {
  let batch: PointDeleteRequest[] = [];
  let size = 0;
  for (const part of deletes.flatMap((what) => Array.from(limitDeleteSize(what)))) {
    const own = part.seriesIds.length + (part.where?.fields.length ?? 0);
    if (batch.length > 0 && size + own > TAGGED_SERIES_MAX) {
      yield batch;
      batch = [];
      size = 0;
    }
    batch.push(part);
    size += own;
  }
  if (batch.length > 0) yield batch;
}

export function* splitDeletesByShard(
  deletes: readonly PointDeleteRequest[],
  map: SlotMap,
): Steps<Map<number, PointDeleteRequest[]>> {
  const byShard = new Map<number, PointDeleteRequest[]>();
  for (const what of deletes) {
    for (const [shard, part] of yield* splitDeleteByShard(what, map))
      pushToMapList(byShard, shard, part);
    yield;
  }
  return byShard;
}

/** Divides a delete whose condition reads tags, so that no message has the tags of too many series. */
export function* limitDeleteSize(what: PointDeleteRequest): Iterable<PointDeleteRequest> {
  if (what.where === undefined || tagNamesOf(what.where).size === 0) return yield what;
  for (const seriesIds of splitIds(what.seriesIds, TAGGED_SERIES_MAX)) yield { ...what, seriesIds };
}

/** Splits a delete by shard, into plain data that can be sent to other processes. */
export function* splitDeleteByShard(
  what: PointDeleteRequest,
  map: SlotMap,
): Steps<(readonly [number, PointDeleteRequest])[]> {
  const parts: (readonly [number, PointDeleteRequest])[] = [];
  for (const shard of map.shards) {
    const seriesIds = yield* filterIdsInSteps(what.seriesIds, (id) => storesSeries(map, shard, id));
    const where = what.where && { ...what.where, tags: yield* copyTags(what.where, seriesIds) };
    if (seriesIds.length > 0) parts.push([shard, { ...what, seriesIds, where }]);
  }
  return parts;
}

/** Copies the tags that the condition reads. */
function* copyTags(where: FieldCondition, seriesIds: Uint32Array): Steps<Map<number, Tags>> {
  const copy = new Map<number, Tags>();
  const names = tagNamesOf(where);
  if (names.size === 0) return copy;
  yield* forEachInSteps(seriesIds, (id) => {
    copy.set(id, where.tags.get(id)?.filter(([name]) => names.has(name)) ?? []);
    return 0;
  });
  return copy;
}

function tagNamesOf({ condition, fields }: FieldCondition): Set<string> {
  const fieldNames = new Set(fields.map(({ name }) => name));
  const names = new Set<string>();
  const parts = [condition];
  for (const part of parts) {
    parts.push(...childExpressions(part));
    if (part.kind === "reference" && isTagReference(part, (name) => fieldNames.has(name)))
      names.add(part.name);
  }
  return names;
}

/** Groups the points to remove by time, in lists that each fit into one outbox entry. */
export function* batchPointRemovals({
  times,
  ...place
}: PointsBySeriesAndTime): Generator<PointRemoval[]> {
  let byTime = new Map<bigint, number[]>();
  let count = 0;
  const take = (): PointRemoval[] => {
    const list = Array.from(byTime, ([time, seriesIds]) => ({ ...place, time, seriesIds }));
    byTime = new Map();
    count = 0;
    return list;
  };
  for (const [seriesId, own] of times) {
    for (const time of own) {
      if (!byTime.has(time)) byTime.set(time, []);
      byTime.get(time)?.push(seriesId);
      if (++count === REMOVED_POINTS_MAX) yield take();
    }
  }
  if (count > 0) yield take();
}

function storesSeries(map: SlotMap, shard: number, seriesId: number): boolean {
  const slot = seriesHashSlot(seriesId);
  return map.ownerOf(slot) === shard || map.sourceOf(slot) === shard;
}
