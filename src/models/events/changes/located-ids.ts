/**
 * Looks up many ids in time slices, ahead of the operation that changes their events. An event keeps
 * its location, so the operation must look up only the ids that were published meanwhile.
 */
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Drafted } from "../../../shard/write-draft.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { DedupIndex } from "../dedup/dedup.ts";
import { findEventsById } from "../dedup/find-event.ts";
import type { IdLookupResult } from "../dedup/find-event.ts";
import { eventIdOf } from "../messages/stored-event.ts";
import { eventsFrom, RecentBlocks } from "../topics/lookup.ts";
import type { Partition } from "../topics/partition.ts";
import type { Topic } from "../topics/topic.ts";

/** The draft has no rows. It becomes invalid when writes are lost, and offsets may be used again. */
export type LocatedIds = Drafted<{
  readonly found: Map<string, IdLookupResult>;
  /** The `nextOffset` of each partition when the lookups began. */
  readonly ends: ReadonlyMap<Partition, number>;
}>;

export function* locateIds(
  tip: ReadView,
  dedup: DedupIndex,
  { topic, ids }: { topic: Topic; ids: readonly string[] },
): Steps<LocatedIds["result"]> {
  const ends = new Map(topic.partitions.map((partition) => [partition, partition.nextOffset]));
  const found = new Map<string, IdLookupResult>();
  const views = { tip, view: tip, blocks: new RecentBlocks() };
  const meter = new StepMeter();
  for (const id of ids) {
    found.set(id, findEventsById(views, dedup, { topic, id }));
    if (!meter.add(0) && !views.blocks.isSliceOver) continue;
    yield;
    views.blocks = new RecentBlocks();
  }
  return { found, ends };
}

/** Returns the lookups that are still complete. Their events may have ended. */
export function currentLookups(
  view: ReadView,
  topic: Topic,
  { draft, result: { found, ends } }: LocatedIds,
): ReadonlyMap<string, IdLookupResult> | undefined {
  if (!draft.isValid || [...ends.keys()].some((it) => topic.partitionAt(it.number) !== it))
    return undefined;
  for (const partition of topic.partitions) {
    for (const { event } of eventsFrom(view, partition, ends.get(partition) ?? 0))
      found.delete(eventIdOf(event));
  }
  return found;
}
