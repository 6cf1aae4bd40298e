/**
 * The operations on events in an interactive transaction. They are checked at once and applied at
 * commit, so their arguments are copied: the caller may reuse its objects meanwhile.
 */
import { isBytes } from "../../base/any-realm.ts";
import { textOfNumber } from "../../base/number-text.ts";
import { checkCount } from "../events/batch-parts.ts";
import type { AnyEventInput, EventSelector } from "../events/events-api.ts";
import type { DeliveryRef, EventsScope } from "../events/events-scope-api.ts";
import { ackOutcome } from "../events/nack-options.ts";
import type { RemoteTransactionEvents } from "./async-transaction-api.ts";

/** About what is written for an event beside its own bytes. */
const EVENT_ROWS_BYTES = 512;

export type EventsTarget = { readonly topic: string } | { readonly deliveryId: string };

export interface DeferredParts {
  /** Throws INVALID_ARGUMENT unless the event can be published. */
  checkEvent(event: AnyEventInput): void;
  /** `heldBytes` is about what it will write. */
  atCommit(run: (events: EventsScope) => void, heldBytes: number): void;
  /** Resolves when the topic is on the shard of the transaction. */
  claim(target: EventsTarget): Promise<void> | undefined;
}

export function deferredEvents(parts: DeferredParts): RemoteTransactionEvents {
  const defer = async (target: EventsTarget, run: (events: EventsScope) => void, bytes = 0) => {
    parts.atCommit(run, EVENT_ROWS_BYTES + bytes);
    await parts.claim(target);
  };
  const settle = (delivery: DeliveryRef, run: (events: EventsScope) => void, bytes = 0) => {
    const deliveryId = typeof delivery === "string" ? delivery : delivery.deliveryId;
    return defer({ deliveryId }, run, bytes);
  };
  const checkedCopy = (event: AnyEventInput): AnyEventInput => {
    parts.checkEvent(event);
    const payload = isBytes(event.payload) ? Buffer.from(event.payload) : event.payload;
    return { ...event, payload, meta: { ...event.meta } };
  };
  return {
    publish: async (given, { ...options } = {}) => {
      const event = checkedCopy(given);
      await defer(event, (events) => events.publish(event, options), payloadBytes(event));
    },
    startBatch: async (given) => {
      checkCount(given.children.length);
      const join = checkedCopy(given.join);
      const children = given.children.map(checkedCopy);
      const batch = { ...given, join, children };
      const bytes = children.reduce((sum, child) => sum + payloadBytes(child), payloadBytes(join));
      await defer(join, (events) => events.startBatch(batch), bytes);
      for (const topic of new Set(children.map((each) => each.topic))) await parts.claim({ topic });
    },
    cancel: async (given) => {
      const selector = copyOfSelector(given);
      await defer(selector, (events) => events.cancel(selector));
    },
    reschedule: async (given, at) => {
      const selector = copyOfSelector(given);
      await defer(selector, (events) => events.reschedule(selector, at));
    },
    ack: async (delivery, options) => {
      const { result } = ackOutcome(options);
      await settle(delivery, (events) => events.ack(delivery, { result }), result?.length);
    },
    nack: (delivery, error, { ...options } = {}) => {
      return settle(delivery, (events) => events.nack(delivery, error, options));
    },
    postpone: (delivery, ms) => settle(delivery, (events) => events.postpone(delivery, ms)),
  };
}

function payloadBytes({ payload }: AnyEventInput): number {
  return Buffer.byteLength(textOfNumber(payload));
}

function copyOfSelector({ ids, meta, ...rest }: EventSelector): EventSelector {
  return { ...rest, ...(ids && { ids: [...ids] }), ...(meta && { meta: { ...meta } }) };
}
