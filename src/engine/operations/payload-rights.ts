/**
 * Who sees payloads. @observe allows to look at events and schedules without them. They are shown
 * if the operation is allowed without @observe, too, or by +@payloads; -@payloads hides them.
 */
import type { BatchChild } from "../../models/events/results/batch-rows.ts";
import type { EventResult } from "../../models/events/results/event-results.ts";
import type { RequestedCommand } from "../auth/access-request.ts";
import type { Access } from "../auth/access.ts";
import type { Page } from "../events/page.ts";
import { eventOperation } from "./event-operations.ts";
import type { Arguments } from "./operation.ts";

export const lookingCategories = ["observe", "payloads"] as const;

/** In the place of a payload that is not shown. Encoders know it by its identity. */
export const hiddenPayload = new Uint8Array(0);

/** In the place of a text that somebody has looked for in payloads. */
export const hiddenText = "(hidden)";

const commands = new Map<string, RequestedCommand>();

/** Whether the answers of an operation of EventsApi have the payloads of a topic. */
export function showsPayloads(access: Access, operation: string, topic: string): boolean {
  if (access.isUnrestricted) return true;
  let asked = commands.get(operation);
  if (asked === undefined) {
    const { command, categories } = eventOperation(operation).rule;
    const rules = ["+@payloads", "-@payloads"];
    asked = { command, categories: categories.filter((each) => each !== "observe"), rules };
    commands.set(operation, asked);
  }
  return access.mayShowBy(Buffer.from(topic).toString("latin1"), asked);
}

export interface WithPayload {
  readonly topic: string;
  readonly payload: Uint8Array;
}

/** The event or schedule as the answer of the operation may have it. */
export function asShown<Item extends WithPayload>(
  access: Access | undefined,
  operation: string,
  item: Item,
): Item {
  if (access === undefined || showsPayloads(access, operation, item.topic)) return item;
  return { ...item, payload: hiddenPayload };
}

/** Results and progress reports count as payloads. */
export function withoutResult<Item extends { result?: string; progress?: string }>(item: Item) {
  const result = item.result === undefined ? {} : { result: hiddenText };
  const progress = item.progress === undefined ? {} : { progress: hiddenText };
  return { ...item, ...result, ...progress };
}

/** As asShown(), for all that an operation of EventsApi returns. */
export function shownAnswer(
  access: Access,
  { operation, args }: { readonly operation: string; readonly args: Arguments },
  answer: unknown,
): unknown {
  const shown = (item: WithPayload): WithPayload => asShown(access, operation, item);
  switch (operation) {
    case "get":
    case "pauseSchedule":
      return (answer as Promise<WithPayload | undefined>).then((item) => item && shown(item));
    case "result":
      return (answer as Promise<EventResult | undefined>).then((item) => {
        const isShown = showsPayloads(access, operation, String(args[0]));
        return item === undefined || isShown ? item : withoutResult(item);
      });
    case "listBatchChildren":
      return (answer as Promise<Page<BatchChild>>).then((page) => {
        const items = page.items.map((child) => {
          return showsPayloads(access, operation, child.topic) ? child : withoutResult(child);
        });
        return { ...page, items };
      });
    case "listSchedules":
      return (answer as Promise<readonly WithPayload[]>).then((items) => items.map(shown));
    case "listPending":
    case "listDeadLetters":
      return (answer as Promise<{ readonly items: readonly WithPayload[] }>).then((page) => {
        return { ...page, items: page.items.map(shown) };
      });
    case "replay":
      return mapped(answer as AsyncIterable<WithPayload>, shown);
    default:
      return answer;
  }
}

/** No generator: one that waits for its next item cannot be ended. */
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
