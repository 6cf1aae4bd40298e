/** How topics and groups stand now. */
import type { Group, Member } from "../../models/events/groups/group.ts";
import {
  backlogOf,
  earliest,
  nextDueOf,
  partitionBacklog,
  unservedBacklog,
} from "../../models/events/monitor/backlog.ts";
import type { Backlog } from "../../models/events/monitor/backlog.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import type { MonitorParts } from "./budget.ts";
import { sharedGroups } from "./viewer.ts";

/** Of a group; `memberCount` has them all. */
export const MEMBERS_MAX = 100;

export interface MemberStanding {
  readonly id: string;
  /** "library": in the process of the database. */
  readonly protocol: string;
  readonly address: string | undefined;
  /** Events that it may still be sent. */
  readonly credits: number;
  readonly out: number;
  readonly lastAckAt: number | undefined;
}

export interface GroupStanding extends Backlog {
  readonly topic: string;
  readonly group: string;
  /** By partition, of those that are behind. */
  readonly oldestDueAts: Readonly<Record<number, number>>;
  /** Since the database was opened. */
  readonly totals: Readonly<Group["totals"]>;
  readonly lastAckAt: number | undefined;
  /** While its rate is used up: when the next event may start. */
  readonly nextStartAt: number | undefined;
  readonly memberCount: number;
  readonly members: readonly MemberStanding[];
}

/** Waiting, out and retrying are those of the group that has most; dead are those of all. */
export interface TopicStanding extends Backlog {
  readonly topic: string;
  readonly nextDueAt: number | undefined;
  /** Since the topic was created. */
  readonly published: number;
  readonly fired: number;
  readonly groups: number;
  /** With several shards: the one that has it, or its first partition. */
  readonly shard?: number;
  /** If it is divided: the shard of each partition. */
  readonly partitionShards?: readonly number[];
}

export function groupStanding({ shard: { tip } }: MonitorParts, group: Group): GroupStanding {
  const oldestDueAts: Record<number, number> = {};
  const parts = Array.from(group.partitions, ([number, at]) => {
    const backlog = partitionBacklog(tip, at);
    if (backlog.oldestDueAt !== undefined) oldestDueAts[number] = backlog.oldestDueAt;
    return backlog;
  });
  const members: MemberStanding[] = [];
  for (const member of group.members.values()) {
    if (members.push(memberStanding(member)) >= MEMBERS_MAX) break;
  }
  return {
    topic: group.topic.name,
    group: group.name,
    ...backlogOf(group, parts),
    oldestDueAts,
    totals: { ...group.totals },
    lastAckAt: group.acknowledgedAt,
    nextStartAt: group.limiter?.nextStartAt(),
    memberCount: group.members.size,
    members,
  };
}

export function topicStanding(parts: MonitorParts, topic: Topic): TopicStanding {
  const { partitions } = topic;
  const groups = sharedGroups(parts.model, topic).map((group) => groupStanding(parts, group));
  const all: readonly Backlog[] =
    groups.length > 0 ? groups : [unservedBacklog(parts.shard.tip, partitions)];
  const most = (name: "waiting" | "retrying" | "out"): number => {
    return all.reduce((max, each) => Math.max(max, each[name]), 0);
  };
  return {
    topic: topic.name,
    waiting: most("waiting"),
    retrying: most("retrying"),
    out: most("out"),
    dead: all.reduce((sum, { dead }) => sum + dead, 0),
    oldestDueAt: earliest(all.map(({ oldestDueAt }) => oldestDueAt)),
    nextDueAt: earliest(partitions.map((each) => nextDueOf(parts.shard.tip, each))),
    published: partitions.reduce((sum, { nextOffset }) => sum + nextOffset, 0),
    fired: partitions.reduce((sum, { nextSequence }) => sum + nextSequence, 0),
    groups: groups.length,
  };
}

function memberStanding(member: Member): MemberStanding {
  const { protocol = "library", address } = member.subscriber.origin ?? {};
  const { id, credits, heldEvents: out, acknowledgedAt: lastAckAt } = member;
  return { id, protocol, address, credits: Math.max(0, credits), out, lastAckAt };
}
