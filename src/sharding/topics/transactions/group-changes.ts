/** Replaces the many publishes of a cross-shard transaction by a few changes, just before its commit. */
import type { Steps } from "../../../base/steps.ts";
import {
  GROUP_EVENTS_MIN,
  mayJoinGroup,
  OpenPublishGroups,
} from "../../../engine/events/publish-group.ts";
import type { PublishGroup } from "../../../engine/events/publish-group.ts";
import { withAbsoluteDueTime } from "../../../models/events/messages/event-encoder.ts";
import { encodeGroup } from "./grouped-publishes.ts";
import type { PendingTopicChange } from "./topic-change.ts";

const STEP_CHANGES = 500;

/** A change, or a group and the changes in it. */
interface Entry {
  readonly group?: PublishGroup;
  readonly members: PendingTopicChange[];
}

/** The delays of all publishes start at `now`, so that they become due in their order. */
export function* groupChanges(
  added: readonly PendingTopicChange[],
  now: number,
): Steps<PendingTopicChange[]> {
  const grouped: PendingTopicChange[] = [];
  for (const [at, { group, members }] of (yield* entriesOf(added)).entries()) {
    if (at % STEP_CHANGES === 0) yield;
    if (group === undefined) grouped.push(...members);
    else if (members.length < GROUP_EVENTS_MIN)
      grouped.push(...members.map((each) => withDueTime(each, now)));
    else {
      const { namespace, avoidsMeta = false } = members[0]?.change ?? {};
      const change = { ...(yield* encodeGroup(group, now)), namespace, avoidsMeta };
      grouped.push({ change, results: new Map() });
    }
  }
  return grouped;
}

function* entriesOf(added: readonly PendingTopicChange[]): Steps<Entry[]> {
  const open = new OpenPublishGroups();
  const entries = new Map<object, Entry>();
  let mayGroup = true;
  for (const [at, pending] of added.entries()) {
    if (at % STEP_CHANGES === 0) yield;
    const { change } = pending;
    const isAwaited = pending.wantsResult === true || change.mayFail === true;
    if (mayGroup && !isAwaited && change.kind === "publish" && mayJoinGroup(change.event)) {
      const group = open.add(change);
      if (group.publishes.length === 1) entries.set(group, { group, members: [] });
      entries.get(group)?.members.push(pending);
      continue;
    }
    open.close();
    // The delays of this change's events start later, so no event after it may start its own now.
    mayGroup &&= change.kind === "settle" || "selector" in change;
    entries.set(pending, { members: [pending] });
  }
  return [...entries.values()];
}

function withDueTime(pending: PendingTopicChange, now: number): PendingTopicChange {
  const { change } = pending;
  if (change.kind !== "publish") return pending;
  return { ...pending, change: { ...change, event: withAbsoluteDueTime(change.event, now) } };
}
