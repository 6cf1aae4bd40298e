/**
 * Finds the event of a delivery id whose delivery is no longer tracked. This happens when an
 * acknowledgement arrives after its timeout, over another connection, or after a restart of the
 * server. The work was done, so the acknowledgement is accepted, unless the event is already
 * finished or the group was moved by a seek.
 */
import { must } from "../../../base/assert.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import type { OpenEventIndex } from "./open-event-index.ts";
import { DELIVERY_ID_ATTEMPT_MAX, NO_SEQUENCE, ROW_STAMP_END } from "../groups/delivery-id.ts";
import type { DeliveryIdFields } from "../groups/delivery-id.ts";
import type { GroupPartition } from "../groups/group-partition.ts";
import type { Delivery, DeliveryContent, DequeuedRetry, Group } from "../groups/group.ts";
import type { GroupRegistry } from "../groups/groups.ts";
import { readRetryRow } from "../groups/retry-queue.ts";
import type { LocatedEventBytes } from "../messages/stored-event.ts";
import { readRetryKey } from "../topics/rows.ts";

const noBytes = new Uint8Array(0);

export interface DeliveryLookupDependencies {
  readonly catalog: TopicCatalog;
  readonly groups: GroupRegistry;
  /** The deliveries that consumers currently hold. */
  readonly open: Pick<OpenEventIndex, "withOffset">;
  readonly views: { readonly tip: ReadView; readonly durable: ReadView };
  /**
   * Creates a delivery that is assigned to no consumer, so that an outcome can be stored for its
   * events.
   */
  unclaimed(group: Group, content: DeliveryContent): Delivery;
}

/**
 * Returns the group that a delivery id or crash-recovery record refers to, or undefined if the
 * group has been deleted or moved by a seek.
 */
export function groupOfDelivery(
  { catalog, groups }: Pick<DeliveryLookupDependencies, "catalog" | "groups">,
  idFields: Pick<DeliveryIdFields, "topicId" | "groupId" | "moves">,
): Group | undefined {
  const topic = catalog.byId(idFields.topicId);
  if (topic === undefined) return undefined;
  for (const group of groups.of(topic).values()) {
    if (group.id === idFields.groupId) {
      return (group.moves & 0xffff) === idFields.moves ? group : undefined;
    }
  }
  return undefined;
}

/**
 * Returns a delivery through which the event can be acknowledged or rejected: a new delivery
 * without a member if the event is queued, or else the single-event delivery that currently has it.
 */
export function findOrRecreateDelivery(
  deps: DeliveryLookupDependencies,
  group: Group,
  idFields: DeliveryIdFields,
): Delivery | undefined {
  const at = group.partitions.get(idFields.partition);
  if (at === undefined) return undefined;
  const taken = dequeueWaitingEvent(deps.views, at, idFields);
  if (taken !== undefined) return deps.unclaimed(group, taken);
  const holder = findOpenDelivery(deps.open, group, idFields);
  return holder?.events.length === 1 ? holder : undefined;
}

/** Returns whether the attempt number from a delivery id matches the delivery's attempt. */
export function isAttempt(delivery: Delivery, attempt: number): boolean {
  return Math.min(delivery.attempt, DELIVERY_ID_ATTEMPT_MAX) === attempt;
}

/**
 * Returns whether the id's delivery still has no outcome, given the delivery that has its event
 * now. Every failure and postponement moves the event to a new row.
 */
export function isUnanswered(idFields: DeliveryIdFields, now: Delivery): boolean {
  const { attempt, sequence, rowStamp } = idFields;
  const [retry] = now.retries;
  if (!isAttempt(now, attempt)) return false;
  if (retry === undefined) return sequence !== NO_SEQUENCE;
  return sequence === NO_SEQUENCE && (rowStamp === undefined || rowStamp === rowStampOf(retry));
}

/** A retry row is identified by its time. The row of a parked event has none. */
export function rowStampOf({ at, retry }: DequeuedRetry): number {
  return retry.owner === at.retries ? readRetryKey(retry.key).retryAt % ROW_STAMP_END : 0;
}

/**
 * Takes the event out of the partition's queue, retries or parked events, if it is waiting there.
 */
export function dequeueWaitingEvent(
  { tip, durable }: DeliveryLookupDependencies["views"],
  at: GroupPartition,
  { sequence, offset }: Pick<DeliveryIdFields, "sequence" | "offset">,
): DeliveryContent | undefined {
  const partition = at.partition.number;
  const block = sequence === NO_SEQUENCE ? undefined : at.block(tip, offset);
  const isThere = block !== undefined && !at.isPassedOver(block, offset);
  const span = isThere ? at.pick(durable, sequence) : undefined;
  if (isThere && span !== undefined) {
    const { createdAt, firstOffset } = block;
    const events = [{ bytes: block.event(offset - firstOffset), partition, offset, createdAt }];
    return { attempt: 1, events, spans: [{ at, span }], retries: [] };
  }
  const retry = at.pickRow(tip, offset);
  if (retry === undefined) return undefined;
  const { event: bytes, createdAt, failures } = must(readRetryRow(tip, retry), "Retry has a row");
  const events = [{ bytes, partition, offset, createdAt }];
  return { attempt: failures + 1, events, spans: [], retries: [{ at, retry }] };
}

/** Reads the stored bytes of a delivered event. Returns an empty array if the event was removed. */
export function readDeliveredEventBytes(
  view: ReadView,
  { group, retries }: Pick<Delivery, "group" | "retries">,
  { partition, offset }: Pick<LocatedEventBytes, "partition" | "offset">,
): Uint8Array {
  const retried = retries.find(({ retry }) => retry.offset === offset);
  if (retried !== undefined) {
    return readRetryRow(view, retried.retry)?.event ?? noBytes;
  }
  const block = group.partitions.get(partition)?.block(view, offset);
  const position = offset - (block?.firstOffset ?? 0);
  return block === undefined || block.isGone(position) ? noBytes : block.event(position);
}

/** Returns the group's outstanding delivery that contains this event, alone or in a batch. */
export function findOpenDelivery(
  open: DeliveryLookupDependencies["open"],
  group: Group,
  idFields: Pick<DeliveryIdFields, "partition" | "offset">,
): Delivery | undefined {
  // Search a delivery's `events`, not its ranges of queue entries (`spans`), which may also cover
  // cancelled events of another partition.
  const isIt = ({
    partition,
    offset,
  }: Pick<LocatedEventBytes, "partition" | "offset">): boolean => {
    return offset === idFields.offset && partition === idFields.partition;
  };
  for (const delivery of open.withOffset(idFields.offset)) {
    if (delivery.group === group && delivery.events.some(isIt)) return delivery;
  }
  return undefined;
}
