/** Encodes a stream as RDB type 19; read-stream.ts has the layout. */
import { must } from "../../../base/assert.ts";
import { keyToBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { mapInSteps, StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { ConsumerGroup } from "../streams/consumer-group.ts";
import { fullStreamIdRange, STREAM_ID_BYTES, lowestStreamId } from "../streams/stream-id.ts";
import type { StreamId } from "../streams/stream-id.ts";
import type { GroupState, PendingEntry, StreamState } from "../streams/stream-rows.ts";
import { BLOCK_ENTRIES_DEFAULT, collectStreamEntries } from "../streams/stream.ts";
import type { Stream, StreamEntry } from "../streams/stream.ts";
import { encodeListpack, RdbOutput } from "./rdb-output.ts";
import type { ListpackItem } from "./rdb-output.ts";
import { streamEntryFlags } from "./value-elements.ts";

export function* writeRdbStreamValue(out: RdbOutput, stream: Stream): Steps<void> {
  const nodes = Math.ceil(stream.length / BLOCK_ENTRIES_DEFAULT);
  out.length(nodes);
  for (let left = nodes, after = lowestStreamId; left > 0; left--) {
    const entries = yield* collectStreamEntries(stream.after(after, BLOCK_ENTRIES_DEFAULT));
    writeStreamNode(out, entries);
    after = must(entries.at(-1)).id;
    yield;
  }
  const groups: RdbConsumerGroup[] = [];
  for (const group of yield* ConsumerGroup.all(stream)) {
    const seenAt = new Map<Key, number>();
    yield* mapInSteps(yield* group.consumers(), (each) => seenAt.set(each.name, each.seenAt));
    groups.push({ ...group.state, seenAt, pending: group.pendingIn(fullStreamIdRange) });
    yield;
  }
  yield* writeStreamCountersAndGroups(out, { ...stream.state, length: stream.length }, groups);
}

export interface RdbConsumerGroup extends Pick<GroupState, "name" | "lastId" | "entriesRead"> {
  /** The time at which each consumer was last seen, by consumer name. */
  readonly seenAt: ReadonlyMap<Key, number>;
  readonly pending: Iterable<PendingEntry | undefined>;
}

type Counters = Pick<StreamState, "lastId" | "firstId" | "maxDeletedId" | "entriesAdded">;

/** Writes the stream's counters and consumer groups, which follow its entries. */
export function* writeStreamCountersAndGroups(
  out: RdbOutput,
  { length, lastId, firstId, maxDeletedId, entriesAdded }: Counters & { readonly length: number },
  groups: readonly RdbConsumerGroup[],
): Steps<void> {
  const ids = [lastId, firstId, maxDeletedId].flatMap(halvesOf);
  for (const each of [length, ...ids, entriesAdded, groups.length]) out.length(each);
  for (const group of groups) {
    yield* writeGroup(out, group);
    yield;
  }
}

export function writeStreamNode(out: RdbOutput, entries: readonly StreamEntry[]): void {
  const first = must(entries[0]);
  const [baseMs, baseSequence] = halvesOf(first.id);
  const names = must(first.fields).filter((_, at) => at % 2 === 0);
  const items = entries.flatMap(({ id, fields = [] }): ListpackItem[] => {
    const [ms, sequence] = halvesOf(id);
    const isSame =
      fields.length === 2 * names.length &&
      names.every((name, at) => Buffer.compare(name, must(fields[2 * at])) === 0);
    const body = isSame ? fields.filter((_, at) => at % 2 === 1) : [fields.length / 2, ...fields];
    const head = [isSame ? streamEntryFlags.sameNames : 0, ms - baseMs, sequence - baseSequence];
    return [...head, ...body, head.length + body.length];
  });
  out.text(first.id).text(encodeListpack([entries.length, 0, names.length, ...names, 0, ...items]));
}

function* writeGroup(out: RdbOutput, group: RdbConsumerGroup): Steps<void> {
  const { name, lastId, entriesRead, seenAt } = group;
  const owned = new Map<Key, RdbOutput>();
  yield* mapInSteps(seenAt.keys(), (consumer) => owned.set(consumer, new RdbOutput()));
  const meter = new StepMeter();
  const pending = new RdbOutput();
  let count = 0;
  for (const entry of group.pending) {
    if (entry === undefined) {
      if (meter.add(0)) yield;
      continue;
    }
    const { id, consumer, deliveredAt, deliveries } = entry;
    pending.raw(id).reserve(8).writeBigInt64LE(BigInt(deliveredAt));
    pending.length(deliveries);
    owned.set(consumer, (owned.get(consumer) ?? new RdbOutput()).raw(id));
    count++;
    if (meter.add(0)) yield;
  }
  out.text(name);
  for (const each of [...halvesOf(lastId), entriesRead, count]) out.length(each);
  out.raw(pending.written).length(owned.size);
  for (const [consumer, { written: ids }] of owned) {
    out
      .text(consumer)
      .reserve(8)
      .writeBigInt64LE(BigInt(seenAt.get(consumer) ?? 0));
    out.length(ids.length / STREAM_ID_BYTES).raw(ids);
    if (meter.add(ids.length)) yield;
  }
}

function halvesOf(id: StreamId): [ms: bigint, sequence: bigint] {
  const bytes = keyToBytes(id);
  return [bytes.readBigUInt64BE(0), bytes.readBigUInt64BE(8)];
}
