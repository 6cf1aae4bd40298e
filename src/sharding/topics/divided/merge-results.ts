/** Merges the results that several shards return for their parts of a divided topic. */
import { earliestTime } from "../../../models/events/monitor/backlog.ts";
import type { Backlog } from "../../../models/events/monitor/backlog.ts";
import type { TopicTimeline } from "../../../models/events/monitor/timeline.ts";
import type { GroupInfo, TopicInfo } from "../../../engine/events/events-api.ts";
import type { DeadLetterErrorSummary } from "../../../engine/monitor/search-dead-letters.ts";
import { LISTED_MEMBERS_MAX } from "../../../engine/monitor/topic-status.ts";
import type {
  GroupStatus,
  MemberStatus,
  TopicStatus,
} from "../../../engine/monitor/topic-status.ts";

/** Merges the items that have equal keys, keeping the order of first occurrence. */
export function mergeByKey<Item>(
  items: readonly Item[],
  keyOf: (item: Item) => unknown,
  join: (one: Item, other: Item) => Item,
): Item[] {
  const joined = new Map<string, Item>();
  for (const item of items) {
    const key = JSON.stringify(keyOf(item));
    const before = joined.get(key);
    joined.set(key, before === undefined ? item : join(before, item));
  }
  return [...joined.values()];
}

export function sumFields<Name extends string, Figures extends Record<Name, number>>(
  own: Figures,
  others: readonly Record<Name, number>[],
  names: readonly Name[],
): Figures {
  const sumOf = (name: Name): number =>
    others.reduce<number>((sum, each) => sum + each[name], own[name]);
  return { ...own, ...Object.fromEntries(names.map((name) => [name, sumOf(name)])) };
}

export function mergeTopicInfo(one: TopicInfo, other: TopicInfo): TopicInfo {
  return sumFields(one, [other], ["pending"]);
}

export function mergeGroupInfo(one: GroupInfo, other: GroupInfo): GroupInfo {
  const both = (name: "committedOffsets" | "lag") => {
    return new Map([...one[name], ...other[name]].sort(([a], [b]) => a - b));
  };
  const memberOffsets = new Map(one.memberOffsets);
  for (const [id, offset] of other.memberOffsets) {
    memberOffsets.set(id, Math.max(offset, memberOffsets.get(id) ?? 0));
  }
  return {
    ...one,
    partitions: [...one.partitions, ...other.partitions].sort((a, b) => a - b),
    committedOffsets: both("committedOffsets"),
    memberOffsets,
    lastRebalanceAt: Math.max(one.lastRebalanceAt, other.lastRebalanceAt),
    lag: both("lag"),
  };
}

export function mergeTopicStatus(one: TopicStatus, other: TopicStatus): TopicStatus {
  return {
    ...sumFields(mergeBacklogs(one, other), [other], ["published", "fired"]),
    nextDueAt: earliestTime([one.nextDueAt, other.nextDueAt]),
    groups: Math.max(one.groups, other.groups),
  };
}

export function mergeGroupStatus(one: GroupStatus, other: GroupStatus): GroupStatus {
  const members = mergeByKey([...one.members, ...other.members], ({ id }) => id, mergeMembers);
  return {
    ...mergeBacklogs(one, other),
    oldestDueAts: { ...one.oldestDueAts, ...other.oldestDueAts },
    totals: sumFields(one.totals, [other.totals], ["acknowledged", "failed", "died"]),
    lastAckAt: latest(one.lastAckAt, other.lastAckAt),
    nextStartAt: latest(one.nextStartAt, other.nextStartAt),
    memberCount: Math.max(members.length, one.memberCount, other.memberCount),
    members: members.slice(0, LISTED_MEMBERS_MAX),
  };
}

export function mergeTimelines<Line extends TopicTimeline>(one: Line, other: Line): Line {
  const sums = (["due", "waiting", "done", "dead"] as const).map((name) => {
    return [name, one[name].map((count, bin) => count + (other[name][bin] ?? 0))];
  });
  return { ...one, ...Object.fromEntries(sums), exact: one.exact && other.exact };
}

export function mergeDeadLetterErrors(
  one: DeadLetterErrorSummary,
  other: DeadLetterErrorSummary,
): DeadLetterErrorSummary {
  const newer = other.lastAt > one.lastAt ? other : one;
  return {
    ...newer,
    count: one.count + other.count,
    firstAt: Math.min(one.firstAt, other.firstAt),
  };
}

function mergeBacklogs<Standing extends Backlog>(one: Standing, other: Standing): Standing {
  const sums = sumFields(one, [other], ["waiting", "retrying", "out", "dead"]);
  return { ...sums, oldestDueAt: earliestTime([one.oldestDueAt, other.oldestDueAt]) };
}

function mergeMembers(one: MemberStatus, other: MemberStatus): MemberStatus {
  const credits = Math.min(one.credits, other.credits);
  const lastAckAt = latest(one.lastAckAt, other.lastAckAt);
  return { ...sumFields(one, [other], ["out"]), credits, lastAckAt };
}

function latest(one: number | undefined, other: number | undefined): number | undefined {
  return one === undefined ? other : Math.max(one, other ?? one);
}
