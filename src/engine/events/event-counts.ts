/** Computes the event statistics of EngineStats. */
import type { EventsModel } from "../../models/events/events-model.ts";
import type { Group } from "../../models/events/groups/group.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import type { SchedulerStatus } from "./events-api.ts";
import type { EngineStats } from "../common/metrics.ts";

export type EventCounts = Pick<
  EngineStats,
  | "topics"
  | "subscriptions"
  | "schedules"
  | "eventsPending"
  | "eventsReady"
  | "eventsInFlight"
  | "deadLetters"
>;

export type Waiting = Pick<SchedulerStatus, "pending" | "ready">;

/** Computes the statistics of the given topics. This scans all schedules and open deliveries. */
export function eventCountsOf(
  model: EventsModel,
  topics: readonly Topic[],
  { pending, ready }: Waiting,
): EventCounts {
  const groups = topics.flatMap((topic) => [...model.groups.of(topic).values()]);
  const known = new Set(groups);
  let inFlight = 0;
  for (const { group, events, member } of model.dispatcher.open) {
    if (member !== undefined && known.has(group)) inFlight += events.length;
  }
  return {
    topics: topics.filter(({ awaited }) => awaited === undefined).length,
    subscriptions: groups.reduce((sum, group) => sum + countSubscriptions(group), 0),
    schedules: model.schedules.countIn(topics.map(({ id }) => id)),
    eventsPending: pending,
    eventsReady: ready,
    eventsInFlight: inFlight,
    deadLetters: groups.reduce((sum, { deadLetters }) => sum + deadLetters, 0),
  };
}

export function countSubscriptions({ topic, members }: Group): number {
  if (!topic.isDivided) return members.size;
  return [...members.values()].filter(({ isCounted }) => isCounted).length;
}
