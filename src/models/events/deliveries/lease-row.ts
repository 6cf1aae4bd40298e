/**
 * Encodes and decodes lease rows (see leases.ts). The key holds the group, partition and offset,
 * followed by the delivery id if a seek has revoked the delivery. The value is:
 *
 *   0   6   sequence number in the fired log, or NO_SEQUENCE for a retry (little-endian)
 *   6   1   0 or absent: a handler has the event; 1: it was about to be sent; 2: it was cancelled
 *   7   …   if cancelled: JSON { id, key?, tags? }, the delivery id, the key for the per-key limits,
 *           and the event's tags. Earlier releases write no tags, and read only the key
 *           otherwise: the id of the subscription in UTF-8, which earlier releases do not write or read
 */
import { encodeKeyText } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { NO_SEQUENCE } from "../groups/delivery-id.ts";
import type { Delivery } from "../groups/group.ts";
import type { EventTags } from "../messages/stored-event.ts";
import {
  encodeJsonRowValue,
  leaseKey,
  leasesPrefix,
  readLeaseKey,
  decodeJsonRowValue,
} from "../topics/rows.ts";

const SEQUENCE_BYTES = 6;
const IN_WORK = 0;
const SENT = 1;
const CANCELLED = 2;

interface CancelledLease {
  readonly id: string;
  readonly key?: string | undefined;
  readonly tags?: EventTags | undefined;
}

export type Lease =
  | { readonly kind: "in work" | "sent"; readonly sequence: number; readonly memberId?: string }
  | ({ readonly kind: "cancelled" } & CancelledLease);

export function isSingleEventDelivery({ events, spans, retries }: Delivery): boolean {
  return events.length === 1 && spans.length + retries.length === 1;
}

export function leaseKeyOf({ events: [event], spans, retries }: Delivery): Key | undefined {
  const at = spans[0]?.at ?? retries[0]?.at;
  if (event === undefined || at === undefined) return undefined;
  return leaseKey(leasesPrefix(at.topicId, at.groupId, at.partition.number), event.offset);
}

export function putLease(
  tx: Transaction,
  delivery: Delivery,
  kind: Lease["kind"] = "in work",
): void {
  const key = leaseKeyOf(delivery);
  if (key === undefined) return;
  const sequence = Buffer.alloc(SEQUENCE_BYTES);
  sequence.writeUIntLE(delivery.spans[0]?.span.sequence ?? NO_SEQUENCE, 0, SEQUENCE_BYTES);
  tx.put(key, Buffer.concat([sequence, ...detailsOf(delivery, kind)]));
  tx.onApplied(() => {
    delivery.leaseKey = key;
  });
}

/**
 * Stores the lease of a revoked delivery if it belongs to the partition with this prefix, whose
 * leases a seek has deleted. The row gets a key of its own, because the event may be delivered again.
 */
export function putLeaseAfterSeek(
  tx: Transaction,
  delivery: Delivery,
  { prefix, tags }: { readonly prefix: Key; readonly tags: EventTags | undefined },
): void {
  const before = delivery.leaseKey ?? leaseKeyOf(delivery);
  if (before?.startsWith(prefix) !== true) return;
  // A leased delivery has no id until its consumer reconnects, and the seek has changed the ids.
  const id = delivery.knownId ?? "";
  const key = leaseKey(prefix, readLeaseKey(before).offset) + encodeKeyText(id);
  const details = cancelledDetails({ id, key: delivery.keys?.[0], tags });
  tx.put(key, Buffer.concat([Buffer.alloc(SEQUENCE_BYTES), ...details]));
  tx.onApplied(() => {
    delivery.leaseKey = key;
  });
}

export function readLease(value: Uint8Array): Lease {
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
  if (bytes[SEQUENCE_BYTES] === CANCELLED) {
    return {
      kind: "cancelled",
      ...decodeJsonRowValue<CancelledLease>(bytes.subarray(SEQUENCE_BYTES + 1)),
    };
  }
  const kind = bytes[SEQUENCE_BYTES] === SENT ? "sent" : "in work";
  const sequence = bytes.readUIntLE(0, SEQUENCE_BYTES);
  const memberId = bytes.toString("utf8", SEQUENCE_BYTES + 1);
  return memberId === "" ? { kind, sequence } : { kind, sequence, memberId };
}

function detailsOf(delivery: Delivery, kind: Lease["kind"]): readonly Uint8Array[] {
  if (kind !== "cancelled") {
    const memberId = delivery.member?.id ?? delivery.leasedTo ?? "";
    return [Uint8Array.of(kind === "sent" ? SENT : IN_WORK), Buffer.from(memberId)];
  }
  const [event] = delivery.events;
  const tags = event && delivery.keptTagsOf(event);
  return cancelledDetails({ id: delivery.deliveryId, key: delivery.keys?.[0], tags });
}

function cancelledDetails(cancelled: CancelledLease): readonly Uint8Array[] {
  return [Uint8Array.of(CANCELLED), encodeJsonRowValue(cancelled)];
}
