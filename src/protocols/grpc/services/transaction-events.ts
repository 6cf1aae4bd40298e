/**
 * Implements the event operations of a Transact call. They are checked immediately and applied at
 * commit.
 */
import { CronosError } from "../../../base/errors.ts";
import { invalidArgumentError } from "../../../base/invalid-argument.ts";
import type { Bytes } from "../../../engine/keys/zmap-api.ts";
import {
  deliveryOperations,
  eventOperations,
} from "../../../engine/operations/event-operations.ts";
import { authorizeOperation } from "../../../engine/operations/authorize.ts";
import type { LibrarySession } from "../../../engine/library/library-session.ts";
import type { EncodedEventsApi } from "../../../engine/events/encoded-events.ts";
import type { AnyEventInput, EventSelector } from "../../../engine/events/events-api.ts";
import { eventErrorNumber } from "../../../models/events/messages/event-error.ts";
import { EventList } from "../../../models/events/messages/event-list.ts";
import { decodeEvent } from "../../../models/events/messages/stored-event.ts";
import type { DataCallArgumentReader } from "../messages/data-call-argument-reader.ts";
import type { TransactionRequest } from "./transaction-documents.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { checkShape } from "../../../engine/common/shape.ts";
import { runCommandShape } from "../../../engine/events/run-request-shapes.ts";
import type { RunCommand } from "../../../models/events/run-data/run-requests.ts";
import { splitEncodedBatch } from "../../../engine/events/batch-splitting.ts";
import { SMALL_BATCH_CHILDREN_MAX } from "../../../engine/library/reserved-batch.ts";

export interface EventOperationRequest extends TransactionRequest {
  /** Looks up the topic of a delivery in any namespace, for the permission check. */
  readonly topicOfDelivery: EncodedEventsApi["topicOfDelivery"];
}

const publishOptions = {
  priority: "number",
  in: "number",
  allowDuplicate: "boolean",
  replace: "boolean",
  unlessRunning: "boolean",
  maxWaitMs: "number",
  keepTime: "boolean",
} as const;
const nackOptions = { delayMs: "number", stack: "text", final: "boolean" } as const;
const selectorOptions = { prefix: "text", at: "number" } as const;

/**
 * Runs an event operation. The operations and their arguments are:
 *
 *   events.publish      topic, id, at, payload, publishOptions, meta
 *   events.startBatch   id, children, join (each an encoded PublishBatchRequest), onFailure
 *   events.cancel       topic, { prefix }, meta, id …
 *   events.reschedule   topic, { prefix, at }, meta, id …
 *   events.ack          delivery, result
 *   events.nack         delivery, error, { delayMs, stack, final }
 *   events.postpone     delivery, delay in ms
 *   events.changeRun    a RunCommand as JSON; with `wantsReply` it returns a boolean
 */
export async function runEventOperation(
  conversation: LibrarySession,
  change: EventOperationRequest,
): Promise<boolean | void> {
  const { namespace, args, operation } = change;
  const events = conversation.eventsIn(namespace);
  switch (operation) {
    case "events.publish": {
      const event = eventIn(args);
      const { unlessRunning = false, ...given } = args.options(4, publishOptions);
      const options = unlessRunning ? { ...given, replace: "unless-running" as const } : given;
      authorizeOperation(change, eventOperations.publish, [event, options]);
      return events.publish(event, options);
    }
    case "events.startBatch": {
      const children = await decodeInSlices(conversation, args.bytes(1));
      const [join] = decodedEvents(args.bytes(2));
      if (join === undefined)
        throw invalidArgumentError("events.startBatch join", join, "an event");
      const topics = new Set([join, ...children].map(({ topic }) => topic));
      for (const topic of topics) authorizeOperation(change, eventOperations.publish, [{ topic }]);
      const onFailure = args.word(3, ["continue", "cancel-rest"]);
      return events.startBatch({ id: args.text(0), children, join, onFailure });
    }
    case "events.cancel": {
      const selector = selectorIn(args);
      authorizeOperation(change, eventOperations.cancel, [selector]);
      return events.cancel(selector);
    }
    case "events.reschedule": {
      const selector = selectorIn(args);
      const { at = Number.NaN } = args.options(1, selectorOptions);
      authorizeOperation(change, eventOperations.reschedule, [selector]);
      return events.reschedule(selector, at);
    }
    case "events.ack":
      authorizeOperation(change, deliveryOperations.ack, [args.text(0)]);
      return events.ack(args.text(0), { result: args.optionalText(1) });
    case "events.nack":
      authorizeOperation(change, deliveryOperations.nack, [args.text(0)]);
      return events.nack(args.text(0), args.optionalText(1), args.options(2, nackOptions));
    case "events.postpone":
      authorizeOperation(change, deliveryOperations.postpone, [args.text(0)]);
      return events.postpone(args.text(0), args.number(1));
    case "events.changeRun":
      return events.changeRun(authorizedRunCommand(change));
    default:
      throw new CronosError("INVALID_ARGUMENT", `Call ${operation}: no such operation`);
  }
}

function authorizedRunCommand(change: EventOperationRequest): RunCommand {
  const json = change.args.text(0);
  const command = (tryOrUndefined((): unknown => JSON.parse(json)) ?? json) as RunCommand;
  checkShape(runCommandShape, command, "events.changeRun command");
  authorizeOperation(change, eventOperations[command.operation], [command.request]);
  return command;
}

async function decodeInSlices(conversation: LibrarySession, request: Bytes) {
  const bytes = typeof request === "string" ? Buffer.from(request) : request;
  const [first = bytes, ...rest] = splitEncodedBatch(bytes, SMALL_BATCH_CHILDREN_MAX).parts;
  const pause = conversation.slices();
  const events = decodedEvents(first);
  for (const part of rest) {
    await pause();
    events.push(...decodedEvents(part));
  }
  return events;
}

function decodedEvents(request: Bytes): AnyEventInput[] {
  const list = new EventList();
  list.scanBatch(typeof request === "string" ? Buffer.from(request) : request);
  return Array.from({ length: list.count }, (_, at) => {
    if (list.error[at] !== eventErrorNumber.none) throw list.refusal(at);
    const bytes = list.bytes.subarray(list.start[at], list.end[at]);
    return decodeEvent({ bytes, partition: 0, offset: 0, createdAt: 0 });
  });
}

function eventIn(args: DataCallArgumentReader): AnyEventInput {
  const { priority = 0, in: delayMs } = args.options(4, publishOptions);
  const topic = args.text(0);
  const id = args.text(1);
  const payload = args.bytes(3);
  const event = { topic, id, payload, priority, meta: metaIn(args, 5) };
  return delayMs === undefined ? { ...event, at: args.number(2) } : { ...event, in: delayMs };
}

function selectorIn(args: DataCallArgumentReader): EventSelector {
  const { prefix } = args.options(1, selectorOptions);
  const meta = metaIn(args, 2);
  const ids = args.bytesFrom(3).map(String);
  return {
    topic: args.text(0),
    ...(prefix === undefined ? {} : { prefix }),
    ...(Object.keys(meta).length === 0 ? {} : { meta }),
    ...(ids.length === 0 ? {} : { ids }),
  };
}

function metaIn(args: DataCallArgumentReader, at: number): Record<string, string> {
  const fields = Object.entries(args.bytesByName(at));
  return Object.fromEntries(fields.map(([name, value]) => [name, String(value)]));
}
