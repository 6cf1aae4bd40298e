/** Builds histograms of events by due time, for one or more topics. */
import { FiredSequenceCache } from "../../models/events/monitor/fired-sequence-cache.ts";
import {
  deadLetterCounter,
  pendingEventCounters,
} from "../../models/events/monitor/incremental-counters.ts";
import { binEdges } from "../../models/events/monitor/time-bins.ts";
import type { TimeAxis } from "../../models/events/monitor/time-bins.ts";
import { TopicTimelineBuilder } from "../../models/events/monitor/timeline.ts";
import type { TopicTimeline } from "../../models/events/monitor/timeline.ts";
import type { Partition } from "../../models/events/topics/partition.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import { TimeBudget } from "./budget.ts";
import type { MonitorDependencies, IncrementalCountRunner } from "./budget.ts";
import { currentGroupsOfTopic, nonPrivateGroupsOfTopic } from "./access-filter.ts";

/** The time budget per request. Topics not reached within it go on the next page. */
const REQUEST_MS_MAX = 1000;
/** A fired log with fewer events is searched without a pause. */
const LONG_LOG_EVENTS = 1024;

export interface TopicTimelinesResult {
  readonly now: number;
  readonly edges: readonly number[];
  readonly topics: readonly (TopicTimeline & { readonly topic: string })[];
  /** False while the initial count after startup is still running. */
  readonly complete: boolean;
}

export class TimelineReader {
  readonly #deps: MonitorDependencies;
  readonly #tallies: IncrementalCountRunner;
  #firedTimes = new WeakMap<Partition, FiredSequenceCache>();

  constructor(deps: MonitorDependencies, tallies: IncrementalCountRunner) {
    this.#deps = deps;
    this.#tallies = tallies;
  }

  /** Drops the cached fire times after the shard has rolled back. */
  rebuild(): void {
    this.#firedTimes = new WeakMap();
  }

  /**
   * Reads the timelines of as many topics as the budget allows. `at` overrides the axis's "now".
   */
  async read(topics: readonly Topic[], axis: TimeAxis, at?: number): Promise<TopicTimelinesResult> {
    const { shard, clock, model } = this.#deps;
    const budget = new TimeBudget(this.#deps, REQUEST_MS_MAX);
    const groups = topics.flatMap((topic) => nonPrivateGroupsOfTopic(model, topic));
    const tallies = [
      ...topics.flatMap(pendingEventCounters),
      ...(await model.reads.map(groups, deadLetterCounter)),
    ];
    const isCounted = await this.#tallies.read(tallies, new TimeBudget(this.#deps));
    const now = at ?? clock.now();
    const edges = binEdges(axis, now);
    const read: TopicTimelinesResult["topics"][number][] = [];
    const slices = new TimeBudget(this.#deps, Infinity);
    for (const topic of topics) {
      // Fill the caches first, because the sequences of a topic must all be read in one step.
      for (const each of topic.partitions) {
        if (each.nextSequence < LONG_LOG_EVENTS) continue;
        this.#timesOf(each).sequencesAt(shard.tip, edges, shard.now);
        await slices.mayContinue();
      }
      const sequences = new Map<number, readonly number[]>();
      for (const each of topic.partitions) {
        sequences.set(each.number, this.#timesOf(each).sequencesAt(shard.tip, edges, shard.now));
      }
      const timeline = new TopicTimelineBuilder(shard.tip, { topic, edges, sequences });
      await model.reads.map(currentGroupsOfTopic(model, topic), (group) =>
        timeline.addGroup(shard.tip, group),
      );
      read.push({ topic: topic.name, ...timeline.finish() });
      if (!(await budget.mayContinue())) break;
    }
    const complete = isCounted && groups.every(({ isIndexed }) => isIndexed);
    return { now, edges, topics: read, complete };
  }

  #timesOf(partition: Partition): FiredSequenceCache {
    const times = this.#firedTimes.get(partition) ?? new FiredSequenceCache(partition);
    this.#firedTimes.set(partition, times);
    return times;
  }
}
