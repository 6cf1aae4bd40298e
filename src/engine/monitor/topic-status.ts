/** Computes the current status of topics, groups and their members. */
import type { Group, GroupMember } from "../../models/events/groups/group.ts";
import {
  sumPartitionBacklogs,
  earliestTime,
  readNextDueTime,
  partitionBacklog,
  backlogWithoutGroups,
} from "../../models/events/monitor/backlog.ts";
import type { Backlog } from "../../models/events/monitor/backlog.ts";
import type { MonitorDependencies } from "./budget.ts";
import { currentGroupsOfTopic } from "./access-filter.ts";

/** The maximum number of members listed per group. `memberCount` includes all members. */
export const LISTED_MEMBERS_MAX = 100;

export interface MemberStatus {
  readonly id: string;
  /** The member's protocol, or "library" if it runs in the database's process. */
  readonly protocol: string;
  readonly address: string | undefined;
  /** The number of additional events that may be sent to the member. */
  readonly credits: number;
  readonly out: number;
  readonly lastAckAt: number | undefined;
}

export interface GroupStatus extends Backlog {
  readonly topic: string;
  readonly group: string;
  /** The oldest unfinished due time in each partition that has a backlog. */
  readonly oldestDueAts: Readonly<Record<number, number>>;
  /** The cumulative counts since the database was opened. */
  readonly totals: Readonly<Group["totals"]>;
  readonly lastAckAt: number | undefined;
  /** The earliest start of the next event. It is set only while the rate limit is exhausted. */
  readonly nextStartAt: number | undefined;
  readonly memberCount: number;
  readonly members: readonly MemberStatus[];
}

/**
 * A topic's status. `waiting`, `out` and `retrying` are the maximum over its groups; `dead` is the
 * sum.
 */
export interface TopicStatus extends Backlog {
  readonly topic: string;
  readonly nextDueAt: number | undefined;
  /** The numbers of events published and fired since the topic was created. */
  readonly published: number;
  readonly fired: number;
  readonly groups: number;
  /** In a sharded database, the shard that has the topic or its first partition. */
  readonly shard?: number;
  /** The shard of each partition, if the topic is divided. */
  readonly partitionShards?: readonly number[];
}

export function groupStatus({ shard: { tip } }: MonitorDependencies, group: Group): GroupStatus {
  const oldestDueAts: Record<number, number> = {};
  const parts = Array.from(group.partitions, ([number, at]) => {
    const backlog = partitionBacklog(tip, at);
    if (backlog.oldestDueAt !== undefined) oldestDueAts[number] = backlog.oldestDueAt;
    return backlog;
  });
  const members: MemberStatus[] = [];
  for (const member of group.members.values()) {
    if (members.push(memberStatus(member)) >= LISTED_MEMBERS_MAX) break;
  }
  return {
    topic: group.topic.name,
    group: group.name,
    ...sumPartitionBacklogs(group, parts),
    oldestDueAts,
    totals: { ...group.totals },
    lastAckAt: group.acknowledgedAt,
    nextStartAt: group.limiter?.nextStartAt(),
    memberCount: group.members.size,
    members,
  };
}

/** Returns undefined if the topic does not exist. It pauses among many groups or cancelled events. */
export async function topicStatus(
  deps: MonitorDependencies,
  topicId: number,
): Promise<TopicStatus | undefined> {
  const { model } = deps;
  model.reads.checkOpen();
  const before = model.catalog.byId(topicId);
  if (before === undefined) return undefined;
  const groups = await model.reads.map(currentGroupsOfTopic(model, before), (group) =>
    groupStatus(deps, group),
  );
  const nextDueAt = await model.reads.steps(readNextDueTime(deps.shard.tip, before.partitions));
  const topic = model.catalog.byId(topicId);
  if (topic === undefined) return undefined;
  const { partitions } = topic;
  const all: readonly Backlog[] =
    groups.length > 0 ? groups : [backlogWithoutGroups(deps.shard.tip, partitions)];
  const most = (name: "waiting" | "retrying" | "out"): number => {
    return all.reduce((max, each) => Math.max(max, each[name]), 0);
  };
  return {
    topic: topic.name,
    waiting: most("waiting"),
    retrying: most("retrying"),
    out: most("out"),
    dead: all.reduce((sum, { dead }) => sum + dead, 0),
    oldestDueAt: earliestTime(all.map(({ oldestDueAt }) => oldestDueAt)),
    nextDueAt,
    published: partitions.reduce((sum, { nextOffset }) => sum + nextOffset, 0),
    fired: partitions.reduce((sum, { nextSequence }) => sum + nextSequence, 0),
    groups: groups.length,
  };
}

function memberStatus(member: GroupMember): MemberStatus {
  const { protocol = "library", address } = member.subscriber.origin ?? {};
  const { id, credits, heldEvents: out, acknowledgedAt: lastAckAt } = member;
  return { id, protocol, address, credits: Math.max(0, credits), out, lastAckAt };
}
