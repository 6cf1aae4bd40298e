/**
 * What rows of operations on events are made of. Permission rules treat a topic as a key, and name
 * an operation by its RESP command. Operations without such a command have a name of their own,
 * which rules use in the same way ("+schedule").
 */
import { isBytes } from "../../base/any-realm.ts";
import { EventList } from "../../models/events/messages/event-list.ts";
import type { AccessRequest, RequestedCommand } from "../auth/access-request.ts";
import { binary } from "../auth/binary.ts";
import type { Actor, AuditEntry } from "../auth/change-log.ts";
import type { EventsApi } from "../events/events-api.ts";
import type { Row } from "./check-calls.ts";
import { fieldOf, requestIn } from "./operation.ts";
import type { Arguments, Operation } from "./operation.ts";

/**
 * Where an operation runs when there are several shards (sharding/topics/routed-events.ts).
 *
 *   topic    on the shard of its topic
 *   meta     on the meta shard
 *   custom   the router has a method for it
 */
export type Placement = "topic" | "meta" | "custom";

/** How the results from the shards of a divided topic combine (divided-topic.ts). */
export type Merge = "first" | "sum" | "topic" | "group" | "custom";

export interface EventFacts {
  readonly takes: Row;
  readonly at: Placement;
  /** Required for operations that run at their topic. */
  readonly merge?: Merge;
  readonly audit?: Operation["audit"];
  /** Operations whose work it does: a user who is denied one by name is denied this one. */
  readonly includes?: (args: Arguments) => readonly RequestedCommand[];
  /** Without a topic it changes all of them. */
  readonly isForAll?: boolean;
}

export interface EventOperation extends Operation, Pick<EventFacts, "at" | "merge"> {
  readonly topics: TopicsOf;
}

export type TopicsOf = (args: Arguments) => readonly string[];

export function row(rule: RequestedCommand, topics: TopicsOf, facts: EventFacts): EventOperation {
  const { takes, includes, isForAll, audit, ...routing } = facts;
  const writes = rule.categories.includes("write");
  const needs: Operation["needs"] = (args, { namespace }) => {
    const keys = topics(args).map(binary);
    const changesAllTopics = isForAll === true && keys.length === 0;
    const more = { keysAreTopics: true, changesAllTopics, includes: includes?.(args) ?? [] };
    return [{ ...requestIn(namespace, rule), keys, ...more }];
  };
  const own = { rule, topics, writes: () => writes, needs };
  return { ...takes, ...routing, ...(audit && { audit }), ...own };
}

/**
 * An answer to the delivery whose id is the first argument. Read permission for its topic is
 * enough, since consumers need that, and so is write permission, which allows cancelling the event.
 */
export function answering(rule: RequestedCommand): EventOperation {
  const needs: Operation["needs"] = (args, { namespace, topicOfDelivery }) => {
    const request: AccessRequest = { ...requestIn(namespace, rule), keysAreTopics: true };
    const delivery = typeof args[0] === "string" ? topicOfDelivery?.(args[0]) : undefined;
    if (delivery === undefined) return [request];
    const uses = [{ key: binary(delivery.topic), reads: false, writes: false }];
    return [{ ...request, uses, namespaces: [...request.namespaces, binary(delivery.namespace)] }];
  };
  const takes = { names: [], shapes: [], isAtOnce: false };
  return { ...row(rule, none, { takes, at: "custom" }), needs, isUnlimited: true };
}

/** Types the arguments and the result for the text of an audit entry. */
export function audited<Name extends keyof EventsApi>(
  entryOf: (
    args: Parameters<EventsApi[Name]>,
    result: Awaited<ReturnType<EventsApi[Name]>>,
    actor: Actor,
  ) => AuditEntry | false,
): Operation["audit"] {
  // It is called only after the operation has succeeded with these arguments.
  return entryOf as unknown as Operation["audit"];
}

export const none: TopicsOf = () => [];

/** The argument is a topic; without one the operation covers the whole namespace. */
export const named = (at: number): TopicsOf => {
  return (args) => (typeof args[at] === "string" ? [args[at]] : []);
};

/** The first argument has a topic. */
export const selected: TopicsOf = ([request]) => {
  const topic = fieldOf(request, "topic");
  return typeof topic === "string" ? [topic] : [];
};

export const listed: TopicsOf = ([events]) => {
  return Array.isArray(events) ? events.flatMap((each: unknown) => selected([each])) : [];
};

/** The events that encoded() has looked at last. */
export const scanned = new EventList();
export const encoded = (isBatch: boolean): TopicsOf => {
  return ([bytes]) => {
    if (!isBytes(bytes)) return [];
    if (isBatch) scanned.scanBatch(bytes);
    else scanned.scanOne(bytes);
    const topics = new Set<string>();
    for (let i = 0; i < scanned.count; i++) {
      // An invalid event is reported when it is published, which then fails.
      if (scanned.error[i] !== 0) continue;
      topics.add(scanned.bytes.toString("utf8", scanned.topicStart[i], scanned.topicEnd[i]));
    }
    return [...topics];
  };
};
