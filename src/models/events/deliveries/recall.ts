/**
 * Finds the event of a delivery id when that delivery is no longer in progress: the acknowledgement
 * came after its time, over another connection, or after a restart of the server. The work is done,
 * so it counts, unless the event was settled meanwhile or its group was moved.
 */
import { must } from "../../../base/assert.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { Catalog } from "../topics/catalog.ts";
import { NO_SEQUENCE } from "../groups/delivery-id.ts";
import type { DeliveryPlace } from "../groups/delivery-id.ts";
import type { GroupPartition } from "../groups/group-partition.ts";
import type { Delivery, DeliveryContent, Group } from "../groups/group.ts";
import type { Groups } from "../groups/groups.ts";
import { readRetry } from "../groups/retry-queue.ts";
import type { EventSource } from "../messages/stored-event.ts";

const noBytes = new Uint8Array(0);

export interface RecallParts {
  readonly catalog: Catalog;
  readonly groups: Groups;
  /** Deliveries that are out. */
  readonly open: Iterable<Delivery>;
  readonly views: { readonly tip: ReadView; readonly durable: ReadView };
  /** Creates a delivery without a member. */
  unclaimed(group: Group, content: DeliveryContent): Delivery;
}

/** The group that the place is of; undefined when it is gone, or was moved since. */
export function groupOf(
  { catalog, groups }: Pick<RecallParts, "catalog" | "groups">,
  place: Pick<DeliveryPlace, "topicId" | "groupId" | "moves">,
): Group | undefined {
  const topic = catalog.byId(place.topicId);
  if (topic === undefined) return undefined;
  for (const group of groups.of(topic).values()) {
    if (group.id === place.groupId) {
      return (group.moves & 0xffff) === place.moves ? group : undefined;
    }
  }
  return undefined;
}

/** The delivery that has the event now: another one, or a new one without a member. */
export function recall(
  parts: RecallParts,
  group: Group,
  place: DeliveryPlace,
): Delivery | undefined {
  const at = group.partitions.get(place.partition);
  if (at === undefined) return undefined;
  const taken = takeWaiting(parts.views, at, place);
  if (taken !== undefined) return parts.unclaimed(group, taken);
  const holder = holderOf(parts.open, group, place);
  return holder?.events.length === 1 ? holder : undefined;
}

/** Removes the event from what waits in the partition: the fired log, or the retries. */
export function takeWaiting(
  { tip, durable }: RecallParts["views"],
  at: GroupPartition,
  { sequence, offset }: Pick<DeliveryPlace, "sequence" | "offset">,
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
  const { event: bytes, createdAt, failures } = must(readRetry(tip, retry), "Retry has a row");
  const events = [{ bytes, partition, offset, createdAt }];
  return { attempt: failures + 1, events, spans: [], retries: [{ at, retry }] };
}

/**
 * The bytes of an event of the delivery, as they are stored; empty when they are no longer stored.
 */
export function readSent(
  view: ReadView,
  { group, retries }: Pick<Delivery, "group" | "retries">,
  { partition, offset }: Pick<EventSource, "partition" | "offset">,
): Uint8Array {
  const retried = retries.find(({ retry }) => retry.offset === offset);
  if (retried !== undefined) {
    return readRetry(view, retried.retry)?.event ?? noBytes;
  }
  const block = group.partitions.get(partition)?.block(view, offset);
  const position = offset - (block?.firstOffset ?? 0);
  return block === undefined || block.isGone(position) ? noBytes : block.event(position);
}

/** The delivery that has this event, alone or with others. */
export function holderOf(
  open: Iterable<Delivery>,
  group: Group,
  place: Pick<DeliveryPlace, "partition" | "offset">,
): Delivery | undefined {
  // Not by its spans: those of cancelled events may be of another partition.
  const isIt = ({ partition, offset }: Pick<EventSource, "partition" | "offset">): boolean => {
    return offset === place.offset && partition === place.partition;
  };
  for (const delivery of open) {
    if (delivery.group === group && delivery.events.some(isIt)) return delivery;
  }
  return undefined;
}
