/**
 * Reads the rows of a closed topic in slices, so that opening it after a move between shards is a
 * short step however many retries, parked events, dead letters and schedules it has. A follower
 * reads its changed topics in the same way.
 *
 * The result is valid only while those rows do not change. Groups and partitions that it lacks are
 * read when the topic opens.
 */
import type { Key } from "../../base/key.ts";
import type { Steps } from "../../base/steps.ts";
import type { Clock } from "../../ports/clock.ts";
import { nextSlice } from "../../ports/scheduler.ts";
import type { Shard } from "../../shard/shard.ts";
import type { GroupRow } from "./groups/group.ts";
import { PreloadedGroup } from "./groups/preloaded-group.ts";
import type { GroupPreloadContext } from "./groups/preloaded-group.ts";
import { readNextScheduleRun } from "./schedules/schedules.ts";
import type { NextScheduleRun } from "./schedules/schedules.ts";
import { decodeJsonRowValue, groupsPrefix, schedulesPrefix } from "./topics/rows.ts";
import { SteppedRowReader } from "./topics/stepped-row-reader.ts";

export interface PreloadedTopic {
  readonly topicId: number;
  /** The groups by id. */
  readonly groups: ReadonlyMap<number, PreloadedGroup>;
  readonly scheduleRuns: readonly NextScheduleRun[];
}

/** `check` is called after each pause, and throws if the result is no longer wanted. */
export async function preloadTopic(
  { shard, clock }: { readonly shard: Shard; readonly clock: Clock },
  topicId: number,
  check: () => void,
): Promise<PreloadedTopic> {
  const expired: Key[] = [];
  const steps = readClosedTopic(topicId, {
    reader: new SteppedRowReader(() => shard.tip),
    time: { now: clock.monotonic(), wall: clock.now() },
    onExpired: (row) => expired.push(row),
  });
  for (;;) {
    const step = steps.next();
    if (expired.length > 0) shard.run((tx) => expired.splice(0).forEach((row) => tx.delete(row)));
    if (step.done === true) return step.value;
    await nextSlice(clock);
    check();
  }
}

export function* readClosedTopic(
  topicId: number,
  context: GroupPreloadContext,
): Steps<PreloadedTopic> {
  const groups = yield* preloadGroups(topicId, context);
  return { topicId, groups, scheduleRuns: yield* preloadScheduleRuns(topicId, context) };
}

export function* preloadGroups(
  topicId: number,
  context: GroupPreloadContext,
): Steps<PreloadedTopic["groups"]> {
  const { reader } = context;
  const groups = new Map<number, PreloadedGroup>();
  yield* reader.forEach(groupsPrefix(topicId), ([, value]) => {
    const row = decodeJsonRowValue<GroupRow>(value);
    groups.set(row.id, new PreloadedGroup(topicId, row));
  });
  for (const group of groups.values()) yield* group.load(context);
  return groups;
}

/** Without `topicId`, it reads the schedules of all topics. */
export function* preloadScheduleRuns(
  topicId: number | undefined,
  { reader }: Pick<GroupPreloadContext, "reader">,
): Steps<NextScheduleRun[]> {
  const scheduleRuns: NextScheduleRun[] = [];
  yield* reader.forEach(schedulesPrefix(topicId), (row) => {
    const nextRun = readNextScheduleRun(row);
    if (nextRun !== undefined) scheduleRuns.push(nextRun);
  });
  return scheduleRuns;
}
