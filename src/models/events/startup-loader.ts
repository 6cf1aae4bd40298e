/**
 * Loads the topics and schedules of a shard that starts, in steps. The process may be serving other shards
 * meanwhile, as when a node of a cluster takes over one of them.
 *
 * The steps write nothing, because the engine's hooks and the locks of prepared transactions do not
 * exist yet. So the caller must hold the alarm, and later do the writes with startGroups(). That is
 * one step, so the loader notes the few topics that need it.
 */
import type { Key } from "../../base/key.ts";
import type { Steps } from "../../base/steps.ts";
import type { Clock } from "../../ports/clock.ts";
import { partsOfList } from "../../ports/map-in-slices.ts";
import type { Shard } from "../../shard/shard.ts";
import type { GroupRegistry } from "./groups/groups.ts";
import type { GroupPreloadContext, PreloadedGroup } from "./groups/preloaded-group.ts";
import { preloadScheduleRuns, readClosedTopic } from "./preloaded-topic.ts";
import type { DueEventScheduler } from "./publish/firing.ts";
import type { EventResultStore } from "./results/event-results.ts";
import type { ScheduleRunner } from "./schedules/schedule-runner.ts";
import type { TopicLifecycle } from "./topic-lifecycle.ts";
import type { TopicCatalog } from "./topics/catalog.ts";
import { groupsPrefix, leasesPrefix, prefixUpperBound } from "./topics/rows.ts";
import { ROWS_PER_STEP, SteppedRowReader } from "./topics/stepped-row-reader.ts";
import type { Topic } from "./topics/topic.ts";

interface StartupLoaderDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly catalog: TopicCatalog;
  readonly groups: GroupRegistry;
  readonly lifecycle: TopicLifecycle;
  readonly firing: DueEventScheduler;
  readonly schedules: ScheduleRunner;
  readonly results: EventResultStore;
}

export class StartupLoader {
  readonly #deps: StartupLoaderDependencies;
  /** The groups of the topics that need the last step. */
  readonly #preloaded = new Map<Topic, ReadonlyMap<number, PreloadedGroup>>();
  /** The rows of rate limits whose usage has expired. */
  readonly #expired: Key[] = [];

  constructor(deps: StartupLoaderDependencies) {
    this.#deps = deps;
  }

  *load(): Steps<void> {
    const { shard, clock, catalog, lifecycle, firing, schedules } = this.#deps;
    const context = {
      reader: new SteppedRowReader(() => shard.tip),
      time: { now: clock.monotonic(), wall: clock.now() },
      onExpired: (row: Key) => this.#expired.push(row),
    };
    yield* catalog.loadFirst(context.reader);
    for (const topic of Array.from(catalog.topics())) {
      if (topic.away !== undefined) {
        if (topic.awaited !== undefined) this.#preloaded.set(topic, new Map());
        yield* this.#preloadClosed(topic, context);
        continue;
      }
      const preloaded = yield* lifecycle.preload(topic, context);
      lifecycle.loadTopic(shard.tip, topic, preloaded);
      if (this.#needsStart(topic)) this.#preloaded.set(topic, preloaded.groups);
      for (const partition of topic.partitions) firing.arm(partition);
      yield;
    }
    for (const runs of partsOfList(yield* preloadScheduleRuns(undefined, context), ROWS_PER_STEP)) {
      schedules.add(runs);
      yield;
    }
  }

  /** A topic that is away has rows here only if its move was interrupted. It may then open in one step. */
  *#preloadClosed({ id }: Topic, context: GroupPreloadContext): Steps<void> {
    try {
      if (context.reader.hasRows(groupsPrefix(id)))
        this.#deps.lifecycle.closedAtStart = yield* readClosedTopic(id, context);
    } catch {
      // A copy that is about to be removed must not prevent the start. Opening the topic reports the error.
    }
    yield;
  }

  /** Returns the topics that may be unused, or whose groups need more than loading. */
  topicsToStart(): Topic[] {
    return Array.from(this.#preloaded.keys());
  }

  #needsStart(topic: Topic): boolean {
    if (topic.awaited !== undefined) return true;
    const { shard, groups, results } = this.#deps;
    return Array.from(groups.of(topic).values()).some((group) => {
      if (group.ephemeral || group.isLimited || !group.isIndexed) return true;
      if (results.mayMissSkippedEvents(group)) return true;
      for (const { isAhead, parked } of group.partitions.values())
        if (isAhead || parked.waiting > 0) return true;
      const leases = leasesPrefix(topic.id, group.id);
      const [lease] = shard.tip.range(leases, prefixUpperBound(leases), { limit: 1 });
      return lease !== undefined;
    });
  }

  /** Restores the leases and limits of the groups, and deletes their rows that have expired. */
  startGroups(): void {
    const { shard, catalog, groups, lifecycle } = this.#deps;
    for (const rows of partsOfList(this.#expired.splice(0), ROWS_PER_STEP))
      shard.run((tx) => rows.forEach((row) => tx.delete(row)));
    for (const [topic, preloaded] of this.#preloaded) {
      if (catalog.byId(topic.id) !== topic) continue;
      for (const group of groups.of(topic).values())
        lifecycle.startGroup(group, preloaded.get(group.id));
    }
    // This object may live as long as the engine, and must not keep topics that are removed later.
    this.#preloaded.clear();
  }
}
