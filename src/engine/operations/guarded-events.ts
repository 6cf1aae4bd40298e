/**
 * Events as an account may use them: every operation is checked before it runs, by the rules of
 * event-operations.ts. Lists and figures that go over all topics are about those that the account
 * may read; what would change all topics needs all of them.
 */
import { getOrCreate } from "../../base/maps.ts";
import type { EncodedEventsApi } from "../events/encoded-events.ts";
import type { EventsApi } from "../events/events-api.ts";
import type { AccessRequest, RequestedCommand } from "../auth/access-request.ts";
import { binary } from "../auth/binary.ts";
import { eventOperation, eventOperations } from "./event-operations.ts";
import { refuseAccess } from "../auth/request-auth.ts";
import { gate } from "./gate.ts";
import type { Caller } from "./gate.ts";
import type { Arguments, Operation } from "./operation.ts";
import { shownAnswer, showsPayloads } from "./payload-rights.ts";
import type { Account } from "../auth/users.ts";

/** What the figures of a namespace are to rules. */
const statsCommand: RequestedCommand = { command: "info", categories: ["read", "slow", "observe"] };

export interface EventsUser extends Caller {
  readonly account: Account;
}

/** The events of a namespace for an account, whose rules count as they are at each call. */
export function guardedEvents<Events extends Partial<EventsApi & EncodedEventsApi>>(
  events: Events,
  user: EventsUser,
): Events {
  const views = new Map<string, Partial<EventsApi & EncodedEventsApi>>();
  // With selectors, the topics that are shown differ between operations.
  const viewFor = (name: string): Partial<EventsApi & EncodedEventsApi> => {
    return getOrCreate(views, name, () => {
      const command = name === "countsOfTopics" ? statsCommand : eventOperation(name).rule;
      const isShown = (topic: string) => user.account.access.mayShow(binary(topic), command);
      return events.withTopics?.(isShown) ?? events;
    });
  };
  const caller = { ...user, topicOfDelivery: events.topicOfDelivery?.bind(events) };
  return new Proxy(events, {
    get(_target, name) {
      const shown = viewFor(String(name));
      const value: unknown = Reflect.get(shown, name, shown);
      if (typeof value !== "function") return value;
      // Made of what the account may see.
      if (name === "countsOfTopics") return value.bind(shown);
      return (...args: readonly unknown[]): unknown => {
        try {
          requireEvents(caller, String(name), args);
        } catch (error) {
          if (eventOperation(String(name)).isAtOnce) throw error;
          return Promise.reject(error);
        }
        const answer: unknown = Reflect.apply(value, shown, args);
        return shownAnswer(user.account.access, { operation: String(name), args }, answer);
      };
    },
  });
}

/** Throws PERMISSION_DENIED unless the user may call this member of the events interface. */
export function requireEvents(user: EventsUser, name: string, args: Arguments): void {
  const { account } = user;
  const operation = eventOperation(name);
  gate(user, operation, args);
  // Its events are passed on as they are stored, so payloads cannot be hidden.
  const [topic] = name === "replayEncoded" ? operation.topics(args) : [];
  if (topic === undefined || showsPayloads(account.access, name, topic)) return;
  const hint = "it needs +@payloads";
  refuseAccess(account, { reason: "command", object: operation.rule.command, hint }, "command");
}

/** What an operation needs on these topics (binary), whichever of its arguments names them. */
export function topicRequests(
  operation: Operation,
  namespace: string,
  keys: readonly string[],
): readonly AccessRequest[] {
  return operation.needs([], { namespace }).map((request) => {
    const changesAllTopics = request.changesAllTopics === true && keys.length === 0;
    return { ...request, keys, changesAllTopics };
  });
}

/** What a consumer must be allowed for as long as it is subscribed. */
export function consumerRequests(topic: string, namespace: string): readonly AccessRequest[] {
  const place = { namespace, topicOfDelivery: () => ({ topic, namespace }) };
  const { subscribeEncoded, settleEncoded } = eventOperations;
  return [...subscribeEncoded.needs([{ topic }], place), ...settleEncoded.needs([""], place)];
}
