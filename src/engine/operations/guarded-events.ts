/**
 * Wraps the events interface with an account's permission checks, as defined in
 * event-operations.ts. Listings and statistics cover only the topics that the account may read. An
 * operation that changes all topics requires access to all of them.
 */
import { getOrCreate } from "../../base/maps.ts";
import type { EncodedEventsApi } from "../events/encoded-events.ts";
import type { EventsApi } from "../events/events-api.ts";
import type { AccessRequest, RequestedCommand } from "../auth/access-request.ts";
import { toBinaryString } from "../auth/binary.ts";
import { eventOperationByName, eventOperations } from "./event-operations.ts";
import { throwAccessDenied } from "../auth/request-auth.ts";
import { authorizeOperation } from "./authorize.ts";
import type { OperationCaller } from "./authorize.ts";
import type { OperationArguments, OperationDefinition } from "./operation.ts";
import { redactPayloadsInResponse, maySeePayloads } from "./payload-permissions.ts";
import type { Account } from "../auth/user-store.ts";

/** The ACL command that governs access to a namespace's statistics. */
const statsCommand: RequestedCommand = { command: "info", categories: ["read", "slow", "observe"] };

export interface EventOperationCaller extends OperationCaller {
  readonly account: Account;
}

/** Wraps a namespace's events for an account. Every call is checked against the current rules. */
export function withEventPermissionChecks<Events extends Partial<EventsApi & EncodedEventsApi>>(
  events: Events,
  user: EventOperationCaller,
): Events {
  const views = new Map<string, Partial<EventsApi & EncodedEventsApi>>();
  // Each operation has its own view, because ACL selectors can make different topics visible to it.
  const viewFor = (name: string): Partial<EventsApi & EncodedEventsApi> => {
    return getOrCreate(views, name, () => {
      const command = name === "countsOfTopics" ? statsCommand : eventOperationByName(name).rule;
      const isShown = (topic: string) =>
        user.account.access.mayShow(toBinaryString(topic), command);
      return events.withTopics?.(isShown) ?? events;
    });
  };
  const caller = { ...user, topicOfDelivery: events.topicOfDelivery?.bind(events) };
  return new Proxy(events, {
    get(_target, name) {
      const shown = viewFor(String(name));
      const value: unknown = Reflect.get(shown, name, shown);
      if (typeof value !== "function") return value;
      // No check is needed, because the counts cover only visible topics.
      if (name === "countsOfTopics") return value.bind(shown);
      return (...args: readonly unknown[]): unknown => {
        try {
          authorizeEventCall(caller, String(name), args);
        } catch (error) {
          if (eventOperationByName(String(name)).isAtOnce) throw error;
          return Promise.reject(error);
        }
        const answer: unknown = Reflect.apply(value, shown, args);
        return redactPayloadsInResponse(user.account, { operation: String(name), args }, answer);
      };
    },
  });
}

/** Throws PERMISSION_DENIED unless the user may call this member of the events interface. */
export function authorizeEventCall(
  user: EventOperationCaller,
  name: string,
  args: OperationArguments,
): void {
  const { account } = user;
  const operation = eventOperationByName(name);
  authorizeOperation(user, operation, args);
  // Require permission to see payloads for replayEncoded(), which returns the stored bytes and
  // cannot hide them.
  const [topic] = name === "replayEncoded" ? operation.topics(args) : [];
  if (topic === undefined || maySeePayloads(account.access, name, topic)) return;
  const hint = "it needs +@payloads";
  throwAccessDenied(
    account,
    { reason: "command", object: operation.rule.command, hint },
    "command",
  );
}

/** Returns an operation's access requests for the given topics, which are binary strings. */
export function topicAccessRequests(
  operation: OperationDefinition,
  namespace: string,
  keys: readonly string[],
): readonly AccessRequest[] {
  return operation.needs([], { namespace }).map((request) => {
    const changesAllTopics = request.changesAllTopics === true && keys.length === 0;
    return { ...request, keys, changesAllTopics };
  });
}

/** Returns the permissions that a consumer must keep for as long as it is subscribed. */
export function consumerAccessRequests(topic: string, namespace: string): readonly AccessRequest[] {
  const scope = { namespace, topicOfDelivery: () => ({ topic, namespace }) };
  const { subscribeEncoded, settleEncoded } = eventOperations;
  return [...subscribeEncoded.needs([{ topic }], scope), ...settleEncoded.needs([""], scope)];
}
