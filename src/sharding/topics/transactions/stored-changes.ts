/**
 * Encodes the event changes that a prepared transaction stores, as JSON with payloads in base64.
 */
import { isBytes } from "../../../base/any-realm.ts";
import { stringifyIfNumber } from "../../../base/number-text.ts";
import type { AnyEventInput } from "../../../engine/events/publish-api.ts";
import { decodeJsonRowValue } from "../../../models/events/topics/rows.ts";
import type { TopicChangeResult, ShardTopicChange } from "./topic-change.ts";

export type PreparedTopicChange = ShardTopicChange & {
  readonly topicId?: number | undefined;
  /** The per-event ids of a delivery of several events. See OpenDeliveryRegistry.singleIds(). */
  readonly singleIds?: readonly string[] | undefined;
  /** The result that the change had when it was prepared. */
  readonly tried?: TopicChangeResult | undefined;
};

export interface PreparedTopicChangeSet {
  /** The transaction's id. */
  readonly id: string;
  /** The process that waits for the results. */
  readonly replyTo: number | undefined;
  readonly changes: readonly PreparedTopicChange[];
}

type Payload = AnyEventInput["payload"];

export function encodePreparedTopicChanges(stored: PreparedTopicChangeSet): Buffer {
  const plain = withPayloads(stored, (payload) => {
    const bytes = isBytes(payload) ? Buffer.from(payload) : Buffer.from(stringifyIfNumber(payload));
    return bytes.toString("base64");
  });
  const withBigints = (_: string, each: unknown) => (typeof each === "bigint" ? `${each}` : each);
  return Buffer.from(JSON.stringify(plain, withBigints));
}

export function decodePreparedTopicChanges(bytes: Buffer): PreparedTopicChangeSet {
  return withPayloads(decodeJsonRowValue(bytes), (payload) =>
    Buffer.from(String(payload), "base64"),
  );
}

function withPayloads(stored: PreparedTopicChangeSet, convert: (payload: Payload) => Payload) {
  const converted = (event: AnyEventInput) => ({ ...event, payload: convert(event.payload) });
  const changes = stored.changes.map((change): PreparedTopicChange => {
    if (change.kind === "children") return { ...change, events: change.events.map(converted) };
    return "event" in change ? { ...change, event: converted(change.event) } : change;
  });
  return { ...stored, changes };
}
