/** Divides the calls of an async transaction into groups (call-group.ts). */
import {
  PREPARED_EVENTS_MIN,
  PREPARED_RUNS_MIN,
} from "../../models/events/changes/prepared-change.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../../models/events/run-data/run-types.ts";
import type { AnyEventInput } from "../events/events-api.ts";
import type { CallGroup, CallGroupDependencies, GroupedCall } from "./call-group.ts";
import { CancelGroup } from "./cancel-group.ts";
import type { DeferredEventOperation } from "./deferred-event-operation.ts";
import { RescheduleGroup } from "./reschedule-group.ts";
import { StartSignalGroup } from "./start-signal-group.ts";

export class CallGrouper {
  readonly #deps: CallGroupDependencies;
  #open: CallGroup | undefined;
  /** The first group with a delayed start, by topic. */
  readonly #delaying = new Map<string, CallGroup>();
  /** Whether a call outside of the groups may have started a run with a delay. */
  #hasOtherDelays = false;

  constructor(deps: CallGroupDependencies) {
    this.#deps = deps;
  }

  /** Whether a call so far may have started a run with a delay. */
  get hasDelays(): boolean {
    return this.#hasOtherDelays || this.#delaying.size > 0;
  }

  /** Adds the call to the open group or to a new one, and returns that group. */
  add(call: GroupedCall): CallGroup {
    const open = this.#open;
    const group = (this.#open = open?.accepts(call) === true ? open : this.#newGroup(call));
    group.add(call);
    if (group instanceof StartSignalGroup && isDelayedStart(call.operation)) {
      const first = this.#delaying.get(call.topic) ?? group;
      this.#delaying.set(call.topic, first);
      // A drafted delay begins before the commit, so the run could overtake an earlier one.
      if (first !== group || this.#hasOtherDelays) group.mayDraft = false;
    }
    return group;
  }

  /** Keeps later calls behind a call that is in no group. */
  close(): void {
    this.#open = undefined;
  }

  /** Works like close() for a call that publishes this event, or unknown ones. */
  addOtherPublish(event?: AnyEventInput): void {
    this.close();
    this.#hasOtherDelays ||=
      event === undefined ||
      ("in" in event &&
        (event.in ?? 0) > 0 &&
        String(event.topic).startsWith(WORKFLOW_TOPIC_PREFIX));
  }

  #newGroup(call: GroupedCall): CallGroup {
    if (call.kind === "startOrSignal") return new StartSignalGroup(this.#deps, call);
    if (call.kind === "reschedule") return new RescheduleGroup(this.#deps, call);
    return new CancelGroup(this.#deps, call);
  }
}

/** Returns undefined if the operation cannot join a group. */
export function groupedCallOf(
  namespaceId: number,
  operation: DeferredEventOperation,
): GroupedCall | undefined {
  if (operation.kind === "cancel" && operation.selector.unlessEnded === true) return undefined;
  if ("selector" in operation) {
    const { kind } = operation;
    const { topic, ids, prefix, meta } = operation.selector;
    if (typeof topic !== "string" || prefix !== undefined || meta !== undefined) return undefined;
    // A call with more ids has a draft of its own.
    const limit = topic.startsWith(WORKFLOW_TOPIC_PREFIX) ? PREPARED_RUNS_MIN : PREPARED_EVENTS_MIN;
    if (!Array.isArray(ids) || ids.length === 0 || ids.length >= limit) return undefined;
    if (ids.some((id) => typeof id !== "string")) return undefined;
    return { kind, namespaceId, topic, ids, operation };
  }
  if (operation.kind !== "run" || operation.command.seenStatus !== undefined) return undefined;
  const { operation: name, request } = operation.command;
  if (name === "startRun" || name === "signalRun")
    return {
      kind: "startOrSignal",
      namespaceId,
      topic: request.topic,
      ids: [request.id],
      operation,
    };
  if (name !== "cancelRun") return undefined;
  const kind = request.undo === false ? "cancelRunWithoutUndo" : "cancelRun";
  return { kind, namespaceId, topic: request.topic, ids: [request.id], operation };
}

function isDelayedStart(call: DeferredEventOperation): boolean {
  if (call.kind !== "run" || call.command.operation !== "startRun") return false;
  return (call.command.request.in ?? 0) > 0;
}
