/**
 * Decodes a stream in the RDB format. `x*` starts with its count; types before 19 lack `[x]`.
 *
 *   stream   = (base id, listpack)*, length, last id, [first id, highest deleted id, added], group*
 *   listpack = live entries, deleted entries, name*, 0, entries
 *   entry    = flags, ms − base, sequence − base, values or (name, value)*, number of its items
 *   group    = name, last id, [entries read], (id, delivery time, deliveries)*, consumer*
 *   consumer = name, seen time, active time from type 21 on, id*
 */
import { keyFromBytes } from "../../../base/key.ts";
import { isInt64Text, parseInt64 } from "../numbers.ts";
import { countEntriesAddedUpTo } from "../streams/deliveries.ts";
import type { StreamCounters } from "../streams/deliveries.ts";
import { STREAM_ID_BYTES, lowestStreamId } from "../streams/stream-id.ts";
import type { StreamId } from "../streams/stream-id.ts";
import { listpackEntries } from "./packed-lists.ts";
import { invalidDumpError } from "./rdb-input.ts";
import type { RdbInput, RdbParseGenerator } from "./rdb-input.ts";
import { streamEntryFlags, rdbTypes } from "./value-elements.ts";
import type { RdbStreamElement } from "./value-elements.ts";

/** The maximum number of fields in one stream entry. */
const FIELDS_MAX = 500_000;
const TIME_MAX = 2 ** 48 - 1;

/**
 * The stream types of Redis 8. Valkey uses these numbers for other types, so they are accepted only
 * in dump files, which identify the server that wrote them.
 */
export const redis8StreamTypeCodes = { withProducers: 26, withReleased: 27 };

export function* readRdbStreamValue(
  input: RdbInput,
  type: number,
): RdbParseGenerator<void, RdbStreamElement> {
  let count = 0;
  let firstId = lowestStreamId;
  let highest = lowestStreamId;
  for (let nodes = yield* input.length(); nodes > 0; nodes--) {
    for (const entry of entriesIn(yield* input.text(), yield* input.text())) {
      if (entry.id <= highest) throw invalidDumpError("the entries of a stream are out of order");
      if (count === 0) firstId = entry.id;
      count = count + 1;
      highest = entry.id;
      yield entry;
    }
  }
  const length = yield* input.length();
  const lastId = yield* readId(input);
  let maxDeletedId = lowestStreamId;
  let entriesAdded = length;
  if (type >= rdbTypes.stream) {
    yield* readId(input);
    maxDeletedId = yield* readId(input);
    entriesAdded = yield* input.length();
  }
  if (length !== count || lastId < highest || entriesAdded < count || entriesAdded > 2 ** 63) {
    throw invalidDumpError("the counters of a stream do not match its entries");
  }
  yield { kind: "stream", lastId, maxDeletedId, entriesAdded };
  const stream = { length, state: { firstId, lastId, maxDeletedId, entriesAdded } };
  for (let left = yield* input.length(); left > 0; left--) yield* readGroup(input, type, stream);
  if (type >= redis8StreamTypeCodes.withProducers) yield* skipProducers(input);
}

/** Skips the producer state that Redis 8 stores to detect duplicate entries. */
function* skipProducers(input: RdbInput): RdbParseGenerator<void> {
  // Skip the two settings that precede the producers. Two counters follow the producers.
  for (const _ of [1, 2]) yield* input.length();
  for (let producers = yield* input.length(); producers > 0; producers--) {
    yield* input.text();
    for (let entries = yield* input.length(); entries > 0; entries--) {
      yield* input.text();
      yield* readId(input);
    }
  }
  for (const _ of [1, 2]) yield* input.length();
}

function* entriesIn(base: Buffer, listpack: Buffer) {
  if (base.length !== STREAM_ID_BYTES)
    throw invalidDumpError(`a stream has an id of ${base.length} bytes`);
  const items = listpackEntries(listpack);
  const text = (): Buffer => {
    const item = items.next();
    if (item.done === true) throw invalidDumpError("a node of a stream ends too early");
    return item.value;
  };
  const integer = (): bigint => {
    const item = text();
    if (!isInt64Text(item))
      throw invalidDumpError("a stream has a text where a number is expected");
    return parseInt64(item);
  };
  const texts = (perField: number): Buffer[] => {
    const count = Number(integer());
    if (count < 1 || count > FIELDS_MAX)
      throw invalidDumpError(`a stream entry has ${count} fields`);
    return Array.from({ length: count * perField }, text);
  };
  const count = integer() + integer();
  const names = texts(1);
  text();
  for (let left = count; left > 0; left--) {
    const flags = Number(integer());
    const id = idOf(base.readBigUInt64BE(0) + integer(), base.readBigUInt64BE(8) + integer());
    const fields =
      flags & streamEntryFlags.sameNames ? names.flatMap((n) => [n, text()]) : texts(2);
    text();
    if ((flags & streamEntryFlags.deleted) === 0) yield { kind: "entry", id, fields } as const;
  }
  if (items.next().done !== true)
    throw invalidDumpError("a node of a stream has uncounted entries");
}

function* readGroup(
  input: RdbInput,
  type: number,
  stream: StreamCounters,
): RdbParseGenerator<void, RdbStreamElement> {
  const name = keyFromBytes(yield* input.text());
  const lastId = yield* readId(input);
  const read =
    type >= rdbTypes.stream ? yield* input.length() : countEntriesAddedUpTo(stream, lastId);
  yield { kind: "group", name, lastId, entriesRead: read < 2 ** 63 ? read : -1 };
  const unowned = new Map<StreamId, { deliveredAt: number; deliveries: number }>();
  for (let left = yield* input.length(); left > 0; left--) {
    const id = keyFromBytes(yield STREAM_ID_BYTES);
    const deliveredAt = timeOf(yield 8);
    const deliveries = Math.min(yield* input.length(), Number.MAX_SAFE_INTEGER);
    unowned.set(id, { deliveredAt, deliveries });
  }
  function* pendingOf(consumer: string): RdbParseGenerator<void, RdbStreamElement> {
    for (let left = yield* input.length(); left > 0; left--) {
      const id = keyFromBytes(yield STREAM_ID_BYTES);
      const delivery = unowned.get(id);
      if (delivery === undefined)
        throw invalidDumpError("a consumer has an entry that is not pending");
      unowned.delete(id);
      yield { kind: "pending", id, consumer, ...delivery };
    }
  }
  for (let consumers = yield* input.length(); consumers > 0; consumers--) {
    const consumer = keyFromBytes(yield* input.text());
    yield { kind: "consumer", name: consumer, seenAt: timeOf(yield 8) };
    if (type >= rdbTypes.streamWithActiveTimes) yield 8;
    yield* pendingOf(consumer);
  }
  // Released entries have no consumer. Assign them to an empty name, so that they can still be
  // claimed.
  if (type >= redis8StreamTypeCodes.withReleased) yield* pendingOf("");
  if (unowned.size > 0) throw invalidDumpError("a pending entry has no consumer");
}

function* readId(input: RdbInput): RdbParseGenerator<StreamId> {
  return idOf(BigInt(yield* input.exactLength()), BigInt(yield* input.exactLength()));
}

function idOf(ms: bigint, sequence: bigint): StreamId {
  const bytes = Buffer.allocUnsafe(STREAM_ID_BYTES);
  bytes.writeBigUInt64BE(BigInt.asUintN(64, ms), 0);
  bytes.writeBigUInt64BE(BigInt.asUintN(64, sequence), 8);
  return keyFromBytes(bytes);
}

function timeOf(bytes: Buffer): number {
  return Math.min(Math.max(Number(bytes.readBigInt64LE()), 0), TIME_MAX);
}
