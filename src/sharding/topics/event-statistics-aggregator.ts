/**
 * Sums the event statistics of all shards. A shard that is down contributes its last known values,
 * so that its backlog does not seem to vanish.
 */
import type { EventCounts } from "../../engine/events/event-counts.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import { sumFields } from "./divided/merge-results.ts";
import { summedEventCountNames } from "./meta-shard-event-router.ts";
import type { TopicCallDispatcher } from "./routing/topic-calls.ts";
import type { TopicRoutingDependencies } from "./routing/topic-dependencies.ts";
import type { TopicCallGate } from "./routing/topic-call-gate.ts";

/** The timeout after which a shard's last known counts are used. */
const COUNTS_MS_MAX = 1_000;

interface CountsDependencies extends Pick<TopicRoutingDependencies, "clock" | "events"> {
  readonly routes: TopicCallGate;
  readonly calls: TopicCallDispatcher;
}

export class EventStatisticsAggregator {
  readonly #deps: CountsDependencies;
  readonly #last = new Map<number, EventCounts>();

  constructor(deps: CountsDependencies) {
    this.#deps = deps;
  }

  readonly read = async (): Promise<EventCounts> => {
    const { clock, events, routes, calls } = this.#deps;
    const answers = routes.others.map(async (shard) => {
      const counts = await awaitWithTimeout(clock, COUNTS_MS_MAX, calls.counts(shard)).catch(
        () => {},
      );
      if (counts !== undefined) this.#last.set(shard, counts);
      return this.#last.get(shard);
    });
    const own = await events.countsInSlices();
    const others = (await Promise.all(answers)).filter((each) => each !== undefined);
    return sumFields(own, others, summedEventCountNames);
  };
}
