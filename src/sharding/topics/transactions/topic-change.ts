/**
 * Describes an event change in a cross-shard transaction as plain data, which is sent to the shard
 * of its topic.
 */
import { must } from "../../../base/assert.ts";
import type { CronosError } from "../../../base/errors.ts";
import { pushToMapList } from "../../../base/maps.ts";
import type { AuditActor } from "../../../engine/auth/audit-log.ts";
import type { PublishReceipt } from "../../../engine/events/events-api.ts";
import { createShardTransactionEventsApi } from "../../../engine/events/events-scope.ts";
import type { DuplicatePrediction } from "../../../engine/events/duplicate-prediction.ts";
import type { AnyEventInput } from "../../../engine/events/publish-api.ts";
import type { BatchInput } from "../../../engine/events/results-api.ts";
import { applyDeferredEventOperation } from "../../../engine/library/deferred-event-operation.ts";
import type { DeferredEventOperation } from "../../../engine/library/deferred-event-operation.ts";
import type { EventsModel } from "../../../models/events/events-model.ts";
import { decodeUnverifiedTopicPartition } from "../../../models/events/groups/delivery-id.ts";
import { eventIdOf } from "../../../models/events/messages/stored-event.ts";
import { createBatchDefinition } from "../../../models/events/results/batches.ts";
import type {
  BatchDefinition,
  NewBatchChildren,
  NewJoin,
  ReservedBatch,
} from "../../../models/events/results/batches.ts";
import type { BatchAddress, BatchJoin } from "../../../models/events/results/batch-rows.ts";
import type { OutboxMessage } from "../../../models/events/results/outbox.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { idsOfGroup, publishGroup, splitGroup } from "./grouped-publishes.ts";
import type { GroupedPublishes } from "./grouped-publishes.ts";
import { parsePublishCallEvents } from "../publishing/publish-call.ts";
import type { PublishCall } from "../publishing/publish-call.ts";
import { partitionsOnShard, shardOfPartition, shardsOfTopic } from "../routing/topic-location.ts";
import type { TopicLocation } from "../routing/topic-location.ts";
import type { RunCommand, RunReply } from "../../../models/events/run-data/run-requests.ts";
import type { CommittedChildren } from "../../../models/events/results/large-batches.ts";

export interface TopicChangeOptions {
  readonly namespaceId: number;
  /** The namespace's name. The transaction fails if it no longer resolves to `namespaceId`. */
  readonly namespace?: string | undefined;
  /**
   * The duplicate status that was already reported to the client for a published event. The commit
   * checks it.
   */
  readonly expected?: DuplicatePrediction | undefined;
  /**
   * Whether an invalid change returns its error as a result instead of aborting the transaction.
   */
  readonly mayFail?: boolean;
  /**
   * Whether the change must not run on the meta shard, where its transaction's namespace changes
   * would be applied before it.
   */
  readonly avoidsMeta?: boolean;
  /** The actor to record in the audit log. */
  readonly actor?: AuditActor;
}

export type TopicChange = (
  | Exclude<DeferredEventOperation, { kind: "batch" }>
  | GroupedPublishes
  | JobBatchChange
) &
  TopicChangeOptions;

/**
 * One of the steps that create a job batch, or a message that one shard has queued for another (in
 * its outbox).
 */
export type JobBatchChange =
  | ({ readonly kind: "children"; readonly topic: string } & NewBatchChildren)
  | ({ readonly kind: "reserved" } & CommittedChildren)
  | ({ readonly kind: "join"; readonly event: AnyEventInput } & Pick<NewJoin, "number">)
  /** Checks the join of a replaced batch, whose topic may be on another shard than the new join's. */
  | { readonly kind: "joinGone"; readonly topic: string; readonly batch: BatchJoin }
  | {
      readonly kind: "record";
      readonly batch: BatchDefinition;
      readonly topics: readonly string[];
      /** The number of the batch whose id this one takes. */
      readonly replaces?: number | undefined;
    }
  /** Makes the meta shard send `lastTopicId` to a batch whose transaction creates topics. */
  | { readonly kind: "newTopics"; readonly number: number }
  | { readonly kind: "message"; readonly message: OutboxMessage };

export interface TopicChangeResult {
  readonly receipt?: PublishReceipt;
  readonly count?: number;
  readonly reply?: RunReply;
  readonly error?: Pick<CronosError, "code" | "message">;
}

/** A change that its coordinator keeps until the commit. */
export interface PendingTopicChange {
  readonly change: TopicChange;
  /** Whether the commit waits for this change's results. */
  wantsResult?: boolean;
  isForeseen?: boolean;
  /** The result from each shard. */
  readonly results: Map<number, TopicChangeResult>;
}

/** The part of a change that is sent to one shard. */
export type ShardTopicChange = TopicChange & {
  /** The partitions that the shard must have, if the topic is divided. */
  readonly partitions?: readonly number[] | undefined;
  /** The result that a script has already seen, which the commit must reproduce. */
  readonly foreseen?: TopicChangeResult | undefined;
};

/**
 * Returns the name of the change's topic. Returns undefined if the change has only a delivery id,
 * or has no topic.
 */
export function topicNameOfChange(change: TopicChange): string | undefined {
  if ("event" in change) return change.event.topic;
  if ("selector" in change) return change.selector.topic;
  if (change.kind === "run") return change.command.request.topic;
  const named = change.kind === "message" ? change.message : change;
  return "topic" in named ? named.topic : undefined;
}

/** Returns the batch whose rows the change writes. Such a change runs on the shard of that batch. */
export function batchOfChange(change: TopicChange): BatchAddress | undefined {
  if (change.kind === "record") return change.batch;
  return change.kind === "message" && !("topic" in change.message) ? change.message : undefined;
}

/**
 * Returns the ids of the events that the change affects, or undefined if it may affect any event of
 * its topic.
 */
export function eventIdsAffectedBy(
  model: EventsModel,
  change: TopicChange,
): readonly string[] | undefined {
  if ("event" in change) return [change.event.id];
  if ("selector" in change) return change.selector.ids;
  // Locking each of very many ids would hold the thread.
  if (change.kind === "publishes")
    return change.chunks.length > 1 ? undefined : [...idsOfGroup(change)].flat();
  if (change.kind === "children") return change.events.map(({ id }) => id);
  if (change.kind === "message") return "id" in change.message ? [change.message.id] : undefined;
  if (change.kind === "record" || change.kind === "newTopics") return [];
  if (change.kind === "joinGone") return [change.batch.join.id];
  if (change.kind === "reserved") return undefined;
  if (change.kind === "run") {
    const { request } = withRunId(model, change.command);
    if ("newId" in request) return [request.id, request.newId];
    return request.id === undefined ? undefined : [request.id];
  }
  return model.dispatcher.open.find(change.deliveryId)?.events.map(({ bytes }) => eventIdOf(bytes));
}

/** Names the run of a delivery's command, so that it is still known if the delivery ends. */
export function withRunId(model: EventsModel, command: RunCommand): RunCommand {
  const { operation, request } = command;
  // Of the commands with a delivery, only saveRun uses the id that its caller gives.
  const isNamed = operation === "saveRun" && request.id !== undefined;
  if (isNamed || !("deliveryId" in request)) return command;
  const [event] = model.responses.inProgress(request.deliveryId)?.events ?? [];
  return { ...command, request: { ...request, id: event && eventIdOf(event.bytes) } } as RunCommand;
}

export function applyTopicChange(
  tx: Transaction,
  model: EventsModel,
  change: TopicChange,
): TopicChangeResult {
  const { namespaceId } = change;
  const { results } = model;
  const events = createShardTransactionEventsApi(model, tx, namespaceId);
  if (change.kind === "publish") return { receipt: events.publish(change.event, change.options) };
  if (change.kind === "run") return { reply: events.changeRun(change.command) };
  if ("selector" in change) return { count: applyDeferredEventOperation(events, change) as number };
  if (change.kind === "settle") applyDeferredEventOperation(events, change);
  else if (change.kind === "publishes") publishGroup(tx, model, change);
  else if (change.kind === "children") results.batches.addChildren(tx, change);
  else if (change.kind === "reserved") model.largeBatches.commit(tx, change);
  else if (change.kind === "join") results.batches.addJoin(tx, change);
  else if (change.kind === "joinGone") results.batches.checkJoinIsGone(tx, change);
  else if (change.kind === "record") results.batches.record(tx, change.batch, change.replaces);
  else if (change.kind === "newTopics") {
    const lastTopicId = model.catalog.lastTopicId(tx);
    results.outbox.send(tx, { kind: "recheck", namespaceId, number: change.number, lastTopicId });
  } else results.receive(tx, change.message);
  return {};
}

/** Splits a change by shard. Returns undefined if it needs its topic consolidated on one shard. */
export function splitChangeByShard(
  change: TopicChange,
  topic: TopicLocation | undefined,
  now: number,
): (readonly [shard: number, change: ShardTopicChange])[] | undefined {
  const homes = topic?.homes;
  if (topic === undefined || homes === undefined) return [[shardOfPartition(topic), change]];
  const on = (shard: number, own = change) => {
    return [shard, { ...own, partitions: partitionsOnShard(homes, shard) }] as const;
  };
  if (change.kind === "settle") {
    return [
      on(shardOfPartition(topic, decodeUnverifiedTopicPartition(change.deliveryId)?.partition)),
    ];
  }
  if ("selector" in change) return shardsOfTopic(topic).map((shard) => on(shard));
  if (change.kind === "publishes") {
    const shardOf = (placement: number) => shardOfPartition(topic, placement % homes.length);
    const parts = topic.isKeyless ? splitGroup(change, shardOf) : undefined;
    return parts && Array.from(parts, ([shard, chunks]) => on(shard, { ...change, chunks }));
  }
  const call = topic.isKeyless ? publishCallOf(change) : undefined;
  if (call === undefined) return undefined;
  const {
    priority,
    placement: [placement = 0],
    hash1,
  } = parsePublishCallEvents(call, now);
  const isPlain = priority[0] === 0 && placement === hash1[0];
  return isPlain ? [on(shardOfPartition(topic, placement % homes.length))] : undefined;
}

function publishCallOf(change: TopicChange): PublishCall | undefined {
  if (change.kind === "publish") return { call: "publish", args: [change.event] };
  if (change.kind !== "message" || change.message.kind !== "copy") return undefined;
  return { call: "publishEncoded", args: [Buffer.from(change.message.event, "base64")] };
}

/**
 * Returns the changes that create a job batch: one for the child jobs in each topic, one for the
 * event that follows them (the join event), and one for the batch's record.
 */
export function changesToCreateJobBatch(
  given: BatchInput | ReservedBatch,
  { namespaceId, number, now }: Record<"namespaceId" | "number" | "now", number>,
  replaces?: number,
): TopicChange[] {
  const cancelsRest = "reserved" in given ? given.cancelsRest : given.onFailure === "cancel-rest";
  const batch = createBatchDefinition({ ...given, namespaceId, cancelsRest }, number, now);
  const children = changesOfChildren(given, { namespaceId, number });
  const topics = children.flatMap((change) => topicNameOfChange(change) ?? []);
  return [
    ...children,
    { kind: "join", namespaceId, number, event: given.join },
    { kind: "record", namespaceId, batch, topics, replaces },
  ];
}

function changesOfChildren(
  batch: BatchInput | ReservedBatch,
  about: Record<"namespaceId" | "number", number>,
): TopicChange[] {
  if ("reserved" in batch)
    return batch.reserved.map((each) => ({ kind: "reserved", ...each, ...about }));
  const { children } = batch;
  const byTopic = new Map<string, number[]>();
  for (const [index, { topic }] of children.entries()) pushToMapList(byTopic, topic, index);
  return Array.from(byTopic, ([topic, indexes]): TopicChange => {
    const events = indexes.map((index) => must(children[index]));
    return { kind: "children", ...about, topic, events, indexes };
  });
}
