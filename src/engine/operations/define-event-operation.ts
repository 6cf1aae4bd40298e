/**
 * Builders for the entries of the event operation table. ACL rules treat a topic as a key, and
 * refer to an operation by its RESP command. An operation without a RESP command has its own name,
 * which rules use in the same way ("+schedule").
 */
import { isBytes } from "../../base/any-realm.ts";
import { EventList } from "../../models/events/messages/event-list.ts";
import type { AccessRequest, RequestedCommand } from "../auth/access-request.ts";
import { toBinaryString } from "../auth/binary.ts";
import type { AuditActor, AuditEntry } from "../auth/audit-log.ts";
import type { EventsApi } from "../events/events-api.ts";
import type { CallSignature } from "./check-calls.ts";
import { readUnvalidatedField, namespaceAccessRequest } from "./operation.ts";
import type { OperationArguments, OperationDefinition } from "./operation.ts";

/**
 * Where an operation runs when there are several shards
 * (sharding/topics/meta-shard-event-router.ts).
 *
 *   topic    on the shard of its topic
 *   run      likewise, but without `merge` a divided topic is first consolidated
 *   local    in the caller's process
 *   meta     the meta shard's router has a method for it
 *   custom   likewise, but other processes send it directly to a shard that has all of its topics
 *   any      every process has a method for it (sharding/topics/direct-events.ts)
 */
export type EventOperationRouting = "topic" | "run" | "local" | "meta" | "custom" | "any";

/** How the results from the shards of a divided topic are combined (divided-topic.ts). */
export type ShardResultMergeStrategy = "first" | "sum" | "topic" | "group" | "custom";

export interface EventOperationSpec {
  readonly takes: CallSignature;
  readonly at: EventOperationRouting;
  /** How to combine per-shard results. It is required if `at` is "topic". */
  readonly merge?: ShardResultMergeStrategy;
  /** By default, the shard of the topic can run the operation. */
  readonly owner?: "namespace";
  readonly audit?: OperationDefinition["audit"];
  /**
   * Returns the commands whose work this operation includes. Denying one by name denies this
   * operation too.
   */
  readonly includes?: (args: OperationArguments) => readonly RequestedCommand[];
  /** True if the operation changes all topics when no topic is given. */
  readonly isForAll?: boolean;
}

export interface EventOperation
  extends OperationDefinition, Pick<EventOperationSpec, "at" | "merge"> {
  readonly topics: TopicExtractor;
}

export type TopicExtractor = (args: OperationArguments) => readonly string[];

export function defineEventOperation(
  rule: RequestedCommand,
  topics: TopicExtractor,
  facts: EventOperationSpec,
): EventOperation {
  const { takes, includes, isForAll, audit, ...routing } = facts;
  const writes = rule.categories.includes("write");
  const needs: OperationDefinition["needs"] = (args, { namespace }) => {
    const keys = topics(args).map(toBinaryString);
    const changesAllTopics = isForAll === true && keys.length === 0;
    const more = { keysAreTopics: true, changesAllTopics, includes: includes?.(args) ?? [] };
    return [{ ...namespaceAccessRequest(namespace, rule), keys, ...more }];
  };
  const owner = routing.at === "meta" ? undefined : (facts.owner ?? "topic");
  const own = { rule, topics, owner, writes: () => writes, needs } as const;
  return { ...takes, ...routing, ...(audit && { audit }), ...own };
}

/**
 * Defines an operation on the delivery whose id is the first argument. Either permission on its
 * topic is enough: read, which consumers have, or write, which allows cancelling the event anyway.
 */
export function defineDeliveryOperation(rule: RequestedCommand): EventOperation {
  const needs: OperationDefinition["needs"] = (args, { namespace, topicOfDelivery }) => {
    const request: AccessRequest = {
      ...namespaceAccessRequest(namespace, rule),
      keysAreTopics: true,
    };
    const delivery = typeof args[0] === "string" ? topicOfDelivery?.(args[0]) : undefined;
    if (delivery === undefined) return [request];
    const uses = [{ key: toBinaryString(delivery.topic), reads: false, writes: false }];
    return [
      { ...request, uses, namespaces: [...request.namespaces, toBinaryString(delivery.namespace)] },
    ];
  };
  const takes = { names: [], shapes: [], isAtOnce: false };
  return {
    ...defineEventOperation(rule, extractNoTopics, { takes, at: "any" }),
    needs,
    owner: "delivery",
    isUnlimited: true,
  };
}

/** Gives an audit callback the argument and result types of the named operation. */
export function defineAuditCallback<Name extends keyof EventsApi>(
  entryOf: (
    args: Parameters<EventsApi[Name]>,
    result: Awaited<ReturnType<EventsApi[Name]>>,
    actor: AuditActor,
  ) => AuditEntry | false,
): OperationDefinition["audit"] {
  // The cast is safe because the callback runs only after the operation has accepted these
  // arguments.
  return entryOf as unknown as OperationDefinition["audit"];
}

export const extractNoTopics: TopicExtractor = () => [];

/**
 * Takes the topic from argument `at`. If it is absent, the operation covers the whole namespace.
 */
export const topicExtractorForArgument = (at: number): TopicExtractor => {
  return (args) => (typeof args[at] === "string" ? [args[at]] : []);
};

/** Takes the topic from the `topic` field of the first argument. */
export const extractRequestTopic: TopicExtractor = ([request]) => {
  const topic = readUnvalidatedField(request, "topic");
  return typeof topic === "string" ? [topic] : [];
};

export const extractEventTopics: TopicExtractor = ([events]) => {
  return Array.isArray(events)
    ? events.flatMap((each: unknown) => extractRequestTopic([each]))
    : [];
};

/** The events that encodedEventsTopicExtractor() scanned most recently. */
export const lastTopicScanEventList = new EventList();
export const encodedEventsTopicExtractor = (isBatch: boolean): TopicExtractor => {
  return ([bytes]) => {
    if (!isBytes(bytes)) return [];
    if (isBatch) lastTopicScanEventList.scanBatch(bytes);
    else lastTopicScanEventList.scanOne(bytes);
    const topics = new Set<string>();
    for (let i = 0; i < lastTopicScanEventList.count; i++) {
      // Invalid events can be skipped here, because publishing them fails anyway.
      if (lastTopicScanEventList.error[i] !== 0) continue;
      topics.add(
        lastTopicScanEventList.bytes.toString(
          "utf8",
          lastTopicScanEventList.topicStart[i],
          lastTopicScanEventList.topicEnd[i],
        ),
      );
    }
    return [...topics];
  };
};
