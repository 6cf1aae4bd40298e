/** Encodes a stream as RDB type 19; read-stream.ts has the layout. */
import { must } from "../../../base/assert.ts";
import { keyToBytes } from "../../../base/key.ts";
import { ConsumerGroup } from "../streams/consumer-group.ts";
import { allIds, lowestId } from "../streams/stream-id.ts";
import type { StreamId } from "../streams/stream-id.ts";
import { BLOCK_ENTRIES } from "../streams/stream.ts";
import type { Stream, StreamEntry } from "../streams/stream.ts";
import { listpackOf } from "./rdb-output.ts";
import type { ListpackItem, RdbOutput } from "./rdb-output.ts";
import { entryFlags } from "./value-parts.ts";

export function writeStream(out: RdbOutput, stream: Stream): void {
  const nodes = Math.ceil(stream.length / BLOCK_ENTRIES);
  out.length(nodes);
  for (let [left, after] = [nodes, lowestId]; left > 0; left--) {
    const entries = stream.after(after, BLOCK_ENTRIES);
    writeNode(out, entries);
    after = must(entries.at(-1)).id;
  }
  const { lastId, firstId, maxDeletedId, entriesAdded } = stream.state;
  const ids = [lastId, firstId, maxDeletedId].flatMap(halvesOf);
  const groups = ConsumerGroup.all(stream);
  for (const each of [stream.length, ...ids, entriesAdded, groups.length]) out.length(each);
  for (const group of groups) writeGroup(out, group);
}

function writeNode(out: RdbOutput, entries: readonly StreamEntry[]): void {
  const first = must(entries[0]);
  const [baseMs, baseSequence] = halvesOf(first.id);
  const names = must(first.fields).filter((_, at) => at % 2 === 0);
  const items = entries.flatMap(({ id, fields = [] }): ListpackItem[] => {
    const [ms, sequence] = halvesOf(id);
    const isSame =
      fields.length === 2 * names.length &&
      names.every((name, at) => Buffer.compare(name, must(fields[2 * at])) === 0);
    const body = isSame ? fields.filter((_, at) => at % 2 === 1) : [fields.length / 2, ...fields];
    const head = [isSame ? entryFlags.sameNames : 0, ms - baseMs, sequence - baseSequence];
    return [...head, ...body, head.length + body.length];
  });
  out.text(first.id).text(listpackOf([entries.length, 0, names.length, ...names, 0, ...items]));
}

function writeGroup(out: RdbOutput, group: ConsumerGroup): void {
  const { name, lastId, entriesRead, pending, consumers } = group.state;
  out.text(name);
  for (const each of [...halvesOf(lastId), entriesRead, pending]) out.length(each);
  for (const { id, deliveredAt, deliveries } of group.pendingIn(allIds)) {
    out.raw(id).reserve(8).writeBigInt64LE(BigInt(deliveredAt));
    out.length(deliveries);
  }
  out.length(consumers);
  for (const consumer of group.consumers()) {
    out.text(consumer.name).reserve(8).writeBigInt64LE(BigInt(consumer.seenAt));
    out.length(consumer.pending);
    for (const { id } of group.pendingIn(allIds, consumer)) out.raw(id);
  }
}

function halvesOf(id: StreamId): [ms: bigint, sequence: bigint] {
  const bytes = keyToBytes(id);
  return [bytes.readBigUInt64BE(0), bytes.readBigUInt64BE(8)];
}
