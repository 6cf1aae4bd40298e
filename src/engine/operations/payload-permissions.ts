/**
 * Decides who may see payloads. @observe allows reading events and schedules without their
 * payloads. Payloads are shown if the operation is also allowed without @observe, or by +@payloads.
 * -@payloads hides them.
 */
import type { BatchChild } from "../../models/events/results/batch-rows.ts";
import type { EventResult } from "../../models/events/results/event-results.ts";
import type { RequestedCommand } from "../auth/access-request.ts";
import type { UserPermissions } from "../auth/access.ts";
import type { Page } from "../events/page.ts";
import { eventOperationByName } from "./event-operations.ts";
import type { OperationArguments } from "./operation.ts";

export const observerAclCategories = ["observe", "payloads"] as const;

/** The placeholder for a hidden payload. Encoders recognize it by object identity. */
export const redactedPayloadPlaceholder = new Uint8Array(0);

/** The placeholder for hidden text, such as a result or the text of a payload search. */
export const redactedTextPlaceholder = "(hidden)";

const commands = new Map<string, RequestedCommand>();

/** Returns true if the results of this EventsApi operation may include the topic's payloads. */
export function maySeePayloads(access: UserPermissions, operation: string, topic: string): boolean {
  if (access.isUnrestricted) return true;
  let requestedCommand = commands.get(operation);
  if (requestedCommand === undefined) {
    const { command, categories } = eventOperationByName(operation).rule;
    const rules = ["+@payloads", "-@payloads"];
    requestedCommand = {
      command,
      categories: categories.filter((each) => each !== "observe"),
      rules,
    };
    commands.set(operation, requestedCommand);
  }
  return access.mayRunAndShow(Buffer.from(topic).toString("latin1"), requestedCommand);
}

export interface TopicAndPayload {
  readonly topic: string;
  readonly payload: Uint8Array;
}

/** Returns the event or schedule, with its payload hidden if the user may not see it. */
export function redactPayload<Item extends TopicAndPayload>(
  access: UserPermissions | undefined,
  operation: string,
  item: Item,
): Item {
  if (access === undefined || maySeePayloads(access, operation, item.topic)) return item;
  return { ...item, payload: redactedPayloadPlaceholder };
}

/** Hides an item's result and progress report, which count as payloads. */
export function redactResultAndProgress<Item extends { result?: string; progress?: string }>(
  item: Item,
) {
  const result = item.result === undefined ? {} : { result: redactedTextPlaceholder };
  const progress = item.progress === undefined ? {} : { progress: redactedTextPlaceholder };
  return { ...item, ...result, ...progress };
}

/**
 * Applies redactPayload() to every item in the result of an EventsApi operation. It uses the
 * permissions that the account has when the item is returned.
 */
export function redactPayloadsInResponse(
  account: { readonly access: UserPermissions },
  { operation, args }: { readonly operation: string; readonly args: OperationArguments },
  answer: unknown,
): unknown {
  const shown = (item: TopicAndPayload): TopicAndPayload =>
    redactPayload(account.access, operation, item);
  switch (operation) {
    case "get":
    case "pauseSchedule":
      return (answer as Promise<TopicAndPayload | undefined>).then((item) => item && shown(item));
    case "result":
      return (answer as Promise<EventResult | undefined>).then((item) => {
        const isShown = maySeePayloads(account.access, operation, String(args[0]));
        return item === undefined || isShown ? item : redactResultAndProgress(item);
      });
    case "listBatchChildren":
      return (answer as Promise<Page<BatchChild>>).then((page) => {
        const items = page.items.map((child) => {
          return maySeePayloads(account.access, operation, child.topic)
            ? child
            : redactResultAndProgress(child);
        });
        return { ...page, items };
      });
    case "listSchedules":
      return (answer as Promise<readonly TopicAndPayload[]>).then((items) => items.map(shown));
    case "listPending":
    case "listDeadLetters":
      return (answer as Promise<{ readonly items: readonly TopicAndPayload[] }>).then((page) => {
        return { ...page, items: page.items.map(shown) };
      });
    case "replay":
      return mapped(answer as AsyncIterable<TopicAndPayload>, shown);
    default:
      return answer;
  }
}

/** This is not a generator, because a generator cannot be ended while it awaits its next item. */
function mapped<T>(items: AsyncIterable<T>, map: (item: T) => T): AsyncIterable<T> {
  return {
    [Symbol.asyncIterator]() {
      const source = items[Symbol.asyncIterator]();
      return {
        next: async () => {
          const next = await source.next();
          return next.done === true ? next : { value: map(next.value) };
        },
        return: async (value: unknown) => (await source.return?.(value)) ?? { done: true, value },
      };
    },
  };
}
