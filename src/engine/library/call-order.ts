/**
 * Sorts the calls of a transaction so that those of one kind become consecutive.
 *
 * A call overtakes another only if they commute: they are on different topics, or they have different
 * ids and one only removes or postpones an event. That holds unless a call has effects elsewhere, which depends on
 * the state at the commit: see isSelfContained() and quota-room.ts.
 */
import { forEachInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import { batchRowKeys } from "../../models/events/results/batch-rows.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../../models/events/run-data/run-types.ts";
import { isWorkflowTopic, readTextRow, runRowKey } from "../../models/events/runs/run-keys.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { mayJoinGroup } from "../events/publish-group.ts";
import { hasReplaceOption } from "../events/publish-options.ts";
import type { GroupedCall } from "./call-group.ts";
import { groupedCallOf } from "./call-grouper.ts";
import type { DeferredEventOperation } from "./deferred-event-operation.ts";

/**
 * Matches the row of a run whose cancel publishes events. A group would publish them in another order.
 * Searching the text is much faster than parsing it, and a false match does no harm.
 */
const linkedRunText = /"(?:hasChildren|parent|slot|isUncounted)":|"hasUndo":true/;

/** Matches the row of a finished run with a key. Its cancel may undo steps, and so take a slot. */
const mayResumeText = /^(?=.*"key":)(?=.*"finishedAt":)/s;

/** What looking up an id counts as in a StepMeter. */
const ID_LOOKUP_BYTES = 512;

interface PublishCall extends Omit<GroupedCall, "kind"> {
  readonly kind: "publish";
  readonly operation: DeferredEventOperation & { readonly kind: "publish" };
}

export type SortableCall = GroupedCall | PublishCall;

/** The positions of the last lists that a call on one topic may have to follow. */
interface TopicPositions {
  publishing: number;
  readonly byId: Map<string, number>;
}

/** Returns undefined if no call may overtake the operation. */
export function sortableCallOf(
  namespaceId: number,
  operation: DeferredEventOperation,
): SortableCall | undefined {
  if (operation.kind !== "publish") return groupedCallOf(namespaceId, operation);
  if (!mayJoinGroup(operation.event)) return undefined;
  const { topic, id } = operation.event;
  return { kind: "publish", namespaceId, topic, ids: [String(id)], operation };
}

/**
 * Returns lists of calls of one kind, in the order in which they must be applied. `staysInPlace`
 * decides whether a reschedule leaves its events pending at their offsets, and so publishes nothing.
 */
export function* sortCalls(
  calls: readonly SortableCall[],
  staysInPlace: (reschedule: GroupedCall) => boolean = () => false,
): Steps<SortableCall[][]> {
  const publishedTo = new Set<string>();
  yield* forEachInSteps(calls, (call) => {
    if (call.kind !== "reschedule" && mayPublish(call)) publishedTo.add(topicNameOf(call));
    return 0;
  });
  const publishesNothing = (call: SortableCall): boolean =>
    call.kind === "reschedule"
      ? publishedTo.has(topicNameOf(call)) && staysInPlace(call)
      : call.kind.startsWith("cancel");
  const lists: SortableCall[][] = [];
  const lastOfKind = new Map<string, number>();
  const topics = new Map<string, TopicPositions>();
  yield* forEachInSteps(calls, (call) => {
    const kind = `${call.namespaceId} ${call.kind}`;
    const name = topicNameOf(call);
    const topic = topics.get(name) ?? { publishing: 0, byId: new Map<string, number>() };
    // What is known about the stored run or event holds only for the first call on its id.
    const previous = call.ids.reduce((max, id) => Math.max(max, topic.byId.get(id) ?? -1), -1);
    const publishes = mayPublish(call) && (previous >= 0 || !publishesNothing(call));
    const earliest = Math.max(previous, publishes ? topic.publishing : 0);
    const last = lastOfKind.get(kind) ?? -1;
    const position = last >= earliest ? last : lists.length;
    (lists[position] ??= []).push(call);
    lastOfKind.set(kind, position);
    topics.set(name, topic);
    for (const id of call.ids) topic.byId.set(id, position);
    if (publishes) topic.publishing = position;
    return call.ids.length * ID_LOOKUP_BYTES;
  });
  return lists;
}

function topicNameOf({ namespaceId, topic }: SortableCall): string {
  return `${namespaceId} ${topic}`;
}

/**
 * A cancelled run may publish an event to undo its steps, or to pass on its key's slot.
 * isSelfContained() finds such runs, unless an earlier call has changed them. A run may also be replayed
 * to find undo steps in newer code; the position of that event is not defined.
 */
function mayPublish({ kind, topic }: SortableCall): boolean {
  return kind !== "cancel" || topic.startsWith(WORKFLOW_TOPIC_PREFIX);
}

/**
 * Returns false if the call may affect others through a batch, a key, a parent or a child.
 * No sortable call links two topics, so it is enough to check before the first one.
 */
export function isSelfContained(model: EventsModel, view: ReadView, call: SortableCall): boolean {
  const topic = model.catalog.find(topicRef(call.namespaceId, call.topic));
  if (topic !== undefined && topic.backlog.length > 0) return false;
  if (onlyAdds(call.operation)) return true;
  // Only the end of an event or a run follows links.
  if (topic === undefined || call.kind === "startOrSignal" || call.kind === "reschedule")
    return true;
  return !call.ids.some((id) => isLinked(view, topic, id));
}

function isLinked(view: ReadView, topic: Topic, id: string): boolean {
  const link = topic.jobs.hasBatches && view.get(batchRowKeys.link(topic.id, id));
  if (link !== undefined) return true;
  const run = isWorkflowTopic(topic) ? readTextRow(view, runRowKey(topic.id, id)) : undefined;
  return run !== undefined && (linkedRunText.test(run) || mayResumeText.test(run));
}

export function onlyAdds(operation: DeferredEventOperation): boolean {
  if (operation.kind === "publish") return !hasReplaceOption(operation.options.replace);
  return operation.kind === "run" && operation.command.operation === "startRun";
}
