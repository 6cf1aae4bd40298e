/**
 * Stores consecutive publishes of a cross-shard transaction together, as PublishGroup does on one
 * shard. That writes one block for each partition instead of one for each event.
 */
import { isBytes } from "../../base/any-realm.ts";
import { isCronosError } from "../../base/errors.ts";
import { publishInTransaction } from "../../engine/events/event-publishing.ts";
import type { AnyEventInput } from "../../engine/events/events-api.ts";
import {
  GROUP_BYTES_MAX,
  GROUP_EVENTS_MAX,
  GROUP_EVENTS_MIN,
  isPlainPublish,
} from "../../engine/library/publish-group.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import { eventErrorNumber } from "../../models/events/messages/event-error.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { PreparedTopicChange, PreparedTopicChangeSet } from "./stored-changes.ts";
import type { TopicChangeResult } from "./topic-change.ts";

export type ChangesToApply = Pick<PreparedTopicChangeSet, "changes" | "replyTo">;
type Publish = PreparedTopicChange & { readonly kind: "publish" };

export interface GroupedChangeRunner {
  applyOne(change: PreparedTopicChange, at: number): TopicChangeResult;
  /** Publishes the events that follow `first`. If it returns false, they are applied one by one. */
  applyGroup(first: Publish, events: readonly AnyEventInput[]): boolean;
}

/**
 * Applies the changes in order and returns their results. The first publish of a group is applied
 * alone, which checks its topic. The others have empty results, so nobody may be waiting for those.
 */
export function applyInGroups(
  { changes, replyTo }: ChangesToApply,
  runner: GroupedChangeRunner,
): TopicChangeResult[] {
  const results: TopicChangeResult[] = [];
  let groupEnd = 0;
  for (let first = changes[0]; first !== undefined; first = changes[results.length]) {
    const at = results.length;
    results.push(runner.applyOne(first, at));
    if (replyTo !== undefined || at < groupEnd || !mayJoinGroup(first)) continue;
    const events = eventsAfter(first, changes, at + 1);
    groupEnd = at + 1 + events.length;
    if (events.length >= GROUP_EVENTS_MIN && runner.applyGroup(first, events))
      while (results.length < groupEnd) results.push({});
  }
  return results;
}

/** Returns false, and publishes nothing, if one of the events is refused. */
export function publishGroup(
  tx: Transaction,
  model: EventsModel,
  {
    namespaceId,
    events,
  }: { readonly namespaceId: number; readonly events: readonly AnyEventInput[] },
): boolean {
  const { list } = model;
  list.encodeAll(events, tx.now);
  if (events.some((_, at) => list.error[at] !== eventErrorNumber.none)) return false;
  try {
    tx.savepoint(() => publishInTransaction(tx, model, { options: {}, namespaceId }));
    return true;
  } catch (error) {
    if (isCronosError(error, "INVALID_ARGUMENT") || isCronosError(error, "ALREADY_EXISTS"))
      return false;
    throw error;
  }
}

function mayJoinGroup(change: PreparedTopicChange): change is Publish {
  if (change.kind !== "publish" || change.mayFail === true) return false;
  if (change.expected !== undefined || change.foreseen !== undefined) return false;
  return isPlainPublish(change.event, change.options);
}

function eventsAfter(
  first: Publish,
  changes: readonly PreparedTopicChange[],
  start: number,
): AnyEventInput[] {
  const events: AnyEventInput[] = [];
  for (let bytes = 0; events.length < GROUP_EVENTS_MAX && bytes < GROUP_BYTES_MAX;) {
    const next = changes[start + events.length];
    if (next === undefined || !mayJoinGroup(next) || !hasSameTopic(first, next)) break;
    const { payload } = next.event;
    bytes += typeof payload === "string" || isBytes(payload) ? payload.length : 0;
    events.push(next.event);
  }
  return events;
}

function hasSameTopic(a: Publish, b: Publish): boolean {
  if (a.namespaceId !== b.namespaceId || a.namespace !== b.namespace) return false;
  return a.event.topic === b.event.topic && a.topicId === b.topicId;
}
