/** The event filter of searches and bulk tasks, and its conversion to scans. */
import { invalidFieldError } from "../../base/invalid-argument.ts";
import { KEY_U48_MAX } from "../../base/key.ts";
import type { EventState } from "../../models/events/changes/event-state.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { Group } from "../../models/events/groups/group.ts";
import { rejectTimeInSeconds } from "../../models/events/messages/time-in-seconds.ts";
import type { DeadLetterScanQuery } from "../../models/events/monitor/dead-scan.ts";
import { compileContentFilter } from "../../models/events/monitor/event-filter.ts";
import type { ContentFilter } from "../../models/events/monitor/event-filter.ts";
import { eventStates } from "../../models/events/monitor/event-scan.ts";
import type { EventScanQuery, ScanOrder } from "../../models/events/monitor/event-scan.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import { nonPrivateGroupsOfTopic } from "./access-filter.ts";
import { CronosError } from "../../base/errors.ts";

/** An event matches if it satisfies every given field. */
export interface EventFilter extends ContentFilter {
  /** The topic to search. Defaults to all topics. */
  readonly topic?: string | undefined;
  /** The group whose event states are used or, for dead letters, the group in which they failed. */
  readonly group?: string | undefined;
  /** The states to include. Defaults to all states. */
  readonly states?: readonly EventState[] | undefined;
  /**
   * The range [from, to) of due times or, for dead letters, of the times of their final failure.
   */
  readonly from?: number | undefined;
  readonly to?: number | undefined;
  /** A glob pattern that a dead letter's last error must match. */
  readonly error?: string | undefined;
  /** Selects the dead letters that the error summary groups under this pattern. */
  readonly pattern?: string | undefined;
}

/** Throws INVALID_ARGUMENT if the time range is invalid or appears to be in seconds. */
export function checkTimeRange(times: Pick<EventFilter, "from" | "to">, now: number): void {
  for (const name of ["from", "to"] as const) {
    const time = times[name];
    if (time === undefined) continue;
    rejectTimeInSeconds(`Time ${name}`, time, now);
    if (time < 0 || time >= KEY_U48_MAX)
      throw invalidFieldError(name, time, "Unix ms from 1970 to 10888");
  }
  const { from = 0, to = Infinity } = times;
  if (to <= from) throw invalidFieldError("to", to, `a time after from, ${from}`);
}

/** Builds the scan for one topic. Returns undefined if the topic lacks the filter's group. */
export function buildEventScan(
  model: EventsModel,
  topic: Topic,
  filter: EventFilter & { readonly order: ScanOrder },
): EventScanQuery | undefined {
  const groups = nonPrivateGroupsOfTopic(model, topic);
  const group = groups.find(({ name }) => name === filter.group);
  if (group === undefined && filter.group !== undefined) return undefined;
  const { states = eventStates, from = 0, to = KEY_U48_MAX + 1, order } = filter;
  const matches = compileContentFilter(filter);
  return { topic, groups, group, states: new Set(states), from, to, matches, order };
}

export function buildDeadLetterScan(
  groups: readonly Group[],
  filter: EventFilter,
  reverse: boolean,
): DeadLetterScanQuery {
  const { from = 0, to = KEY_U48_MAX + 1, error, pattern } = filter;
  return { groups, from, to, error, pattern, matches: compileContentFilter(filter), reverse };
}

/**
 * Returns the topics' groups that match the filter. Throws NOT_FOUND if the filter names both a
 * topic and a group, and that group does not exist.
 */
export function matchingGroups(
  model: EventsModel,
  topics: readonly Topic[],
  { topic, group }: Pick<EventFilter, "topic" | "group">,
): Group[] {
  const [named] = topic === undefined ? [] : topics;
  if (named !== undefined && group !== undefined) return [model.groups.get(named, group)];
  const all = topics.flatMap((each) => nonPrivateGroupsOfTopic(model, each));
  return group === undefined ? all : all.filter(({ name }) => name === group);
}

/**
 * Throws UNAVAILABLE while dead letters are being indexed, since a scan would silently miss some.
 */
export function requireDeadLettersIndexed(groups: readonly Group[]): void {
  if (groups.every(({ isIndexed, deadLetters }) => isIndexed || deadLetters === 0)) return;
  throw new CronosError("UNAVAILABLE", "Dead letters of an earlier version are being indexed");
}
