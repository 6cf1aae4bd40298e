/**
 * Events as an account may use them: every operation is checked before it runs, by the rules of
 * event-operations.ts. Lists and figures that go over all topics are about those that the account
 * may read; what would change all topics needs all of them.
 */
import type { DeliveryTopic, EncodedEventsApi } from "../events/encoded-events.ts";
import type { EventsApi } from "../events/events-api.ts";
import type { AccessRequest, Denial, RequestedCommand } from "../auth/access-request.ts";
import { authorize } from "../auth/authorize.ts";
import { binary } from "../auth/binary.ts";
import { ruleOf } from "./event-operations.ts";
import { refuseAccess, requireAccess } from "../auth/request-auth.ts";
import { shownAnswer, showsPayloads } from "./payload-rights.ts";
import type { Account } from "../auth/users.ts";

/** Operations that do not answer with a promise. */
const immediate: ReadonlySet<string> = new Set(["subscribe", "work", "replay", "replayEncoded"]);
/** Operations about one delivery. */
const answering: ReadonlySet<string> = new Set(["settleEncoded", "extendEncoded"]);
/** What the figures of a namespace are to rules. */
const statsCommand: RequestedCommand = { command: "info", categories: ["read", "slow", "observe"] };

export interface EventsUser {
  readonly account: Account;
  readonly namespace: string;
}

/** The events of a namespace for an account, whose rules count as they are at each call. */
export function guardedEvents<Events extends Partial<EventsApi & EncodedEventsApi>>(
  events: Events,
  user: EventsUser,
): Events {
  const views = new Map<string, Partial<EventsApi & EncodedEventsApi>>();
  // With selectors, the topics that are shown differ between operations.
  const viewFor = (name: string): Partial<EventsApi & EncodedEventsApi> => {
    let view = views.get(name);
    if (view === undefined) {
      const command = name === "countsOfTopics" ? statsCommand : ruleOf(name, []);
      const isShown = (topic: string) => user.account.access.mayShow(binary(topic), command);
      view = events.withTopics?.(isShown) ?? events;
      views.set(name, view);
    }
    return view;
  };
  const topicOfDelivery = events.topicOfDelivery?.bind(events);
  return new Proxy(events, {
    get(_target, name) {
      const shown = viewFor(String(name));
      const value: unknown = Reflect.get(shown, name, shown);
      if (typeof value !== "function") return value;
      // Made of what the account may see.
      if (name === "countsOfTopics") return value.bind(shown);
      return (...args: readonly unknown[]): unknown => {
        try {
          requireEvents(user, { name: String(name), args, topicOfDelivery });
        } catch (error) {
          if (immediate.has(String(name))) throw error;
          return Promise.reject(error);
        }
        const answer: unknown = Reflect.apply(value, shown, args);
        return shownAnswer(user.account.access, String(name), answer);
      };
    },
  });
}

export interface EventsCall {
  /** Of EventsApi or EncodedEventsApi. */
  readonly name: string;
  readonly args: readonly unknown[];
  readonly topicOfDelivery: EncodedEventsApi["topicOfDelivery"];
}

/** Throws PERMISSION_DENIED unless the account may do it. */
export function requireEvents(user: EventsUser, call: EventsCall): void {
  const { account } = user;
  if (account.access.isUnrestricted) return;
  const { name, args } = call;
  const [id] = args;
  const isAnswer = answering.has(name) && typeof id === "string";
  const delivery = isAnswer ? call.topicOfDelivery?.(id) : undefined;
  const request = requestFor(name, args, user.namespace);
  requireAccess(account, delivery === undefined ? request : answerRequest(request, [delivery]));
  // Its events are passed on as they are stored.
  const topic = name === "replayEncoded" ? ruleOf(name, args).topics(args)[0] : undefined;
  if (topic === undefined || showsPayloads(account.access, name, topic)) return;
  const hint = "it needs +@payloads";
  refuseAccess(account, { reason: "command", object: request.command, hint }, "command");
}

/**
 * Why a user may not run an operation without a RESP command on these topics (binary). `name` is
 * that of EventsApi.
 */
export function namedOperationDenial(
  { account, namespace }: EventsUser,
  name: string,
  topics: readonly string[],
): Denial | undefined {
  const request = requestFor(name, [], namespace);
  const changesAllTopics = request.changesAllTopics === true && topics.length === 0;
  return authorize(account, { ...request, keys: topics, changesAllTopics });
}

/**
 * A request that settles these deliveries. The right to read the topic is enough, since consumers
 * need it, and so is the right to write, since that allows cancelling the event.
 */
export function answerRequest(
  request: AccessRequest,
  deliveries: readonly DeliveryTopic[],
): AccessRequest {
  return {
    ...request,
    uses: deliveries.map(({ topic }) => ({ key: binary(topic), reads: false, writes: false })),
    namespaces: [...request.namespaces, ...deliveries.map(({ namespace }) => binary(namespace))],
  };
}

/** What a consumer must be allowed for as long as it is one. */
export function consumerRequests(topic: string, namespace: string): readonly AccessRequest[] {
  const settle = answerRequest(settleRequest(namespace), [{ topic, namespace }]);
  return [requestFor("subscribeEncoded", [{ topic }], namespace), settle];
}

/** What an account needs to settle events. */
export function settleRequest(namespace: string): AccessRequest {
  return requestFor("settleEncoded", [], namespace);
}

/** What an account needs to replay a topic. */
export function replayRequests(topic: string, namespace: string): readonly AccessRequest[] {
  return [requestFor("replay", [{ topic }], namespace)];
}

/** What an operation of EventsApi needs. */
export function requestFor(
  name: string,
  args: readonly unknown[],
  namespace: string,
): AccessRequest {
  const { command, categories, rules, amountsTo, topics, does, isForAll } = ruleOf(name, args);
  const keys = topics(args).map(binary);
  const writes = categories.includes("write");
  return {
    command,
    categories,
    ...(rules === undefined ? {} : { rules }),
    ...(amountsTo === undefined ? {} : { amountsTo }),
    includes: (does?.(args) ?? []).map((each) => ruleOf(each, [])),
    changesAllTopics: isForAll === true && keys.length === 0,
    keys,
    keysAreTopics: true,
    reads: !writes,
    writes,
    channels: [],
    arePatterns: false,
    namespaces: [binary(namespace)],
  };
}
