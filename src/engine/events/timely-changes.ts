/** Finds the calls that due work must not overtake (models/events/topics/delayed-changes.ts). */
import { isCronosError } from "../../base/errors.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import { EventList } from "../../models/events/messages/event-list.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import type { DelayedChange } from "../../models/events/topics/delayed-changes.ts";
import { hasReplaceOption } from "./publish-options.ts";

/** The name of an event operation, and its arguments, which have not been validated yet. */
export type EventCall = readonly [operation: string, ...args: readonly unknown[]];

export interface TimelyChangeScope {
  readonly model: EventsModel;
  readonly namespaceId: () => number;
}

/** If the call waits for a transaction now, due work on its topics waits for `result`. */
export function aheadOfDueWork<T>(
  scope: TimelyChangeScope,
  call: EventCall,
  result: Promise<T>,
): Promise<T> {
  if (scope.model.areWritersDelayed) delayDueWorkFor(scope, call, result);
  return result;
}

/** Works like aheadOfDueWork(), for a call that is known to wait. */
export function delayDueWorkFor(
  { model, namespaceId }: TimelyChangeScope,
  call: EventCall,
  result: Promise<unknown>,
): void {
  try {
    for (const name of new Set(topicsChangedBy(call)))
      if (typeof name === "string")
        model.delayDueWork(topicRef(namespaceId(), name), result, signalOf(call));
  } catch (error) {
    // The call itself reports a missing namespace or a malformed event.
    if (!isCronosError(error)) throw error;
  }
}

function topicsChangedBy([operation, first, second]: EventCall): readonly unknown[] {
  switch (operation) {
    case "cancel":
    case "cancelEvents":
    case "reschedule":
    case "rescheduleEvents":
    case "signalRun":
    case "cancelRun":
    case "schedule":
      return [field(first, "topic")];
    case "pauseTopic":
    case "deleteTopic":
    case "pauseSchedule":
    case "deleteSchedule":
      return [first];
    case "pauseGroup":
      return [second];
    case "publish":
    case "publishBatch":
      return replaces(second) ? [first].flat().map((event) => field(event, "topic")) : [];
    case "publishEncoded":
    case "publishBatchEncoded":
      return replacedTopics(first as Uint8Array, second, operation === "publishBatchEncoded");
    default:
      return [];
  }
}

function replacedTopics(bytes: Uint8Array, options: unknown, isBatch: boolean): string[] {
  if (!isBatch && !replaces(options)) return [];
  const list = new EventList();
  if (isBatch) list.scanBatch(bytes);
  else list.scanOne(bytes);
  if (isBatch && !replaces(list)) return [];
  return Array.from({ length: list.count }, (_, at) =>
    list.bytes.toString("utf8", list.topicStart[at], list.topicEnd[at]),
  );
}

function signalOf([operation, request]: EventCall): DelayedChange["signal"] {
  const [id, name] = [field(request, "id"), field(request, "name")];
  const isValid = typeof id === "string" && typeof name === "string";
  return operation === "signalRun" && isValid
    ? { id, name, request: request as object }
    : undefined;
}

function replaces(options: unknown): boolean {
  return hasReplaceOption(field(options, "replace"));
}

function field(value: unknown, name: string): unknown {
  return typeof value === "object" && value !== null ? Reflect.get(value, name) : undefined;
}
