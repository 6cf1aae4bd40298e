import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeBytesField, encodeVarintField } from "../../../base/protobuf.ts";
import type { EventFields } from "./event-encoder.ts";
import { eventErrorNumber, eventErrorMessage } from "./event-error.ts";
import { BATCH_EVENTS_MAX, EventList, primaryIdHash } from "./event-list.ts";

const good: EventFields = { topic: "t", id: "i", at: 1, payload: "p" };

/** Encodes the fields as an Event message. */
function message(fields: Partial<EventFields> = {}): Buffer {
  const list = new EventList();
  list.encodeAll([{ ...good, ...fields }]);
  return Buffer.from(list.bytes.subarray(list.start[0], list.end[0]));
}

/** Returns the event's error message, or "" if the event is valid. */
function wordsFor(event: Uint8Array): string {
  const list = new EventList();
  list.scanOne(event);
  assert.equal(list.count, 1);
  return eventErrorMessage(list.error[0] as number);
}

const tooFar =
  "schedule_ts must be Unix milliseconds before the year 10889 " +
  "(are these micro- or nanoseconds?)";
const now = Date.UTC(2026, 0, 1);

const cases: readonly (readonly [name: string, fields: Partial<EventFields>, words: string])[] = [
  ["a good event", {}, ""],
  ["no id", { id: "" }, "message_id is required"],
  ["the longest id", { id: "x".repeat(128) }, ""],
  ["the longest id, not ASCII", { id: "é".repeat(128) }, ""],
  ["an id too long", { id: "x".repeat(129) }, "message_id exceeds 128 characters"],
  ["time 0", { at: 0 }, "schedule_ts is required"],
  ["a negative time", { at: -1 }, "schedule_ts is required"],
  ["a very negative time", { at: -(2 ** 62) }, "schedule_ts is required"],
  ["in 100 years", { at: now + 100 * 365.25 * 86_400_000 }, ""],
  ["the last ms there is", { at: 2 ** 48 - 1 }, ""],
  ["one later", { at: 2 ** 48 }, tooFar],
  ["microseconds", { at: now * 1e3 }, tooFar],
  ["nanoseconds", { at: now * 1e6 }, tooFar],
  ["the largest int64", { at: 2 ** 63 - 1025 }, tooFar],
  ["no payload", { payload: "" }, "payload is required"],
  ["the largest payload", { payload: Buffer.alloc(4 * 1024 * 1024) }, ""],
  ["a large payload", { payload: Buffer.alloc(4 * 1024 * 1024 + 1) }, "payload exceeds 4MB limit"],
  ["no topic", { topic: "" }, "topic is required"],
  ["the longest topic", { topic: "ü".repeat(255) }, ""],
  ["a topic too long", { topic: "t".repeat(256) }, "topic exceeds 255 characters"],
  ["large meta", { meta: { a: "x".repeat(65_000) } }, ""],
  ["meta too large", { meta: { a: "x".repeat(66_000) } }, "meta exceeds 65536 bytes"],
];

test("EventList.encodeAll() and scanOne() find the same errors, with different messages", () => {
  const list = new EventList();
  for (const [name, fields, words] of cases) {
    const event = { ...good, ...fields };
    list.encodeAll([event]);
    assert.equal(eventErrorMessage(list.error[0] as number), words, name);
    assert.equal(wordsFor(message(fields)), words, name);
    if (words === "") continue;
    const { message: told, code, details } = list.refusal(0, event);
    assert.match(told, new RegExp(`^Event ${String(details["field"])} must .*: got -?\\d`), name);
    assert.equal(code, words.startsWith("payload exceeds") ? "TOO_LARGE" : "INVALID_ARGUMENT");
    assert.equal(list.refusal(0).message, words, name);
  }
});

test("EventList.scanOne() reports an empty event as having no id", () => {
  assert.equal(wordsFor(Buffer.alloc(0)), "message_id is required");
});

test("EventList.scanOne() refuses text that is not UTF-8", () => {
  const bad = Buffer.from([0x61, 0xff]);
  const words = "message_id, topic and meta must be UTF-8 text";
  const entry = (key: Uint8Array, value: Uint8Array) =>
    encodeBytesField(5, Buffer.concat([encodeBytesField(1, key), encodeBytesField(2, value)]));
  const text = Buffer.from("k");
  const long = Buffer.alloc(200, 0x61);
  const events: readonly (readonly [string, Uint8Array, string])[] = [
    ["id", encodeBytesField(1, bad), words],
    ["topic", encodeBytesField(4, bad), words],
    ["meta key", entry(bad, text), words],
    ["meta value", entry(text, bad), words],
    ["long meta value", entry(text, Buffer.concat([long, bad])), words],
    ["payload", encodeBytesField(3, bad), ""],
    ["long meta", entry(long, long), ""],
    ["a character cut by the end of the key", entry(Buffer.from([0xc3]), text), words],
  ];
  for (const [name, field, expected] of events) {
    assert.equal(wordsFor(Buffer.concat([message(), field])), expected, name);
  }
});

test("EventList.scanBatch() rejects a malformed event and continues", () => {
  const list = new EventList();
  const entries = ["0a0561", "0a01", "0a0161120561", "0a016112", "ff", "0a0162130000"];
  const wrong = entries.map((entry) => {
    return Buffer.concat([message(), encodeBytesField(5, Buffer.from(entry, "hex"))]);
  });
  const events = [message(), ...wrong, Buffer.from([0xff]), message()];
  list.scanBatch(Buffer.concat(events.map((event) => encodeBytesField(1, event))));
  assert.deepEqual(
    [...list.error.subarray(0, events.length)].map((error) => error !== 0),
    [false, ...events.slice(2).map(() => true), false],
  );
  assert.match(list.refusal(1).message, /^Message must be valid protobuf/);
  assert.throws(() => list.scanBatch(Buffer.from([0x0a, 9])), { code: "INVALID_ARGUMENT" });
});

test("EventList uses the last value of a repeated field", () => {
  const list = new EventList();
  list.scanOne(
    Buffer.concat([
      message({ id: "first" }),
      encodeBytesField(1, "second"),
      encodeVarintField(2, 77),
    ]),
  );
  assert.equal(list.bytes.toString("utf8", list.idStart[0], list.idEnd[0]), "second");
  assert.equal(list.at[0], 77);
});

test("EventList.scanBatch() skips unknown fields and reads allow_duplicate", () => {
  const list = new EventList();
  const batch = [
    encodeBytesField(1, message()),
    encodeVarintField(2, 1),
    encodeBytesField(1, message({ id: "" })),
  ];
  list.scanBatch(Buffer.concat([...batch, encodeBytesField(15, "?"), encodeVarintField(16, 3)]));
  assert.equal(list.count, 2);
  assert.equal(list.allowDuplicate, true);
  assert.deepEqual([...list.error.subarray(0, 2)], [0, 1]);
  list.scanBatch(Buffer.alloc(0));
  assert.deepEqual([list.count, list.allowDuplicate], [0, false]);
});

test("EventList carries no state over from the previous event", () => {
  const list = new EventList();
  const events = [
    { ...good, meta: { partition_key: "k" } },
    { ...good, id: "other" },
  ];
  list.encodeAll(events);
  const key = Buffer.from("k");
  assert.equal(list.placement[0], primaryIdHash(key, 0, 1));
  assert.equal(list.placement[1], list.hash1[1]);
  const first = [...list.hash2.subarray(0, 2)];
  list.encodeAll(events.toReversed());
  assert.deepEqual([...list.hash2.subarray(0, 2)], first.toReversed());
});

test("primaryIdHash is FNV-1a of 32 bits, which decides the partition", () => {
  // These values are from the published FNV-1a test vectors.
  for (const [text, hash] of [
    ["", 0x811c9dc5],
    ["a", 0xe40c292c],
    ["foobar", 0xbf9cf968],
  ] as const) {
    const bytes = Buffer.from(text);
    assert.equal(primaryIdHash(bytes, 0, bytes.length), hash, text);
  }
});

test("EventList partitions by meta.partition_key, however the entry is encoded", () => {
  const entry = (...fields: Buffer[]) => encodeBytesField(5, Buffer.concat(fields));
  const key = encodeBytesField(1, "partition_key");
  const value = encodeBytesField(2, "customer");
  const bytes = Buffer.from("customer");
  const placed = primaryIdHash(bytes, 0, bytes.length);
  const list = new EventList();
  for (const [name, field] of [
    ["usual", entry(key, value)],
    ["value first", entry(value, key)],
    ["with an unknown field", entry(key, value, encodeVarintField(9, 9))],
    ["key twice", entry(encodeBytesField(1, "x"), key, value)],
  ] as const) {
    list.scanOne(Buffer.concat([message(), field]));
    assert.equal(list.placement[0], placed, name);
  }
  list.scanOne(Buffer.concat([message(), entry(key, encodeBytesField(2, ""))]));
  assert.equal(list.placement[0], list.hash1[0], "an empty key is none");
});

test("EventList.encodeAll() rejects fields of the wrong type", () => {
  const list = new EventList();
  const bad: readonly unknown[] = [
    undefined,
    null,
    "event",
    { ...good, id: 5 },
    { ...good, topic: undefined },
    { ...good, at: "1" },
    { ...good, at: 1.5 },
    { ...good, at: Number.NaN },
    { ...good, at: 2 ** 63 },
    { ...good, at: 1n },
    { ...good, payload: {} },
    { ...good, payload: [1] },
    { ...good, meta: null },
    { ...good, meta: "k" },
    { ...good, meta: { k: true } },
  ];
  for (const event of bad) {
    list.encodeAll([good, event as EventFields, good]);
    assert.deepEqual([...list.error.subarray(0, 3)], [0, eventErrorNumber.malformed, 0]);
    assert.match(list.refusal(1, event as EventFields).message, /^Event .*must be /);
  }
});

test("EventList refuses more events than a batch may have", () => {
  const list = new EventList();
  const one = encodeBytesField(1, Buffer.alloc(0));
  list.scanBatch(Buffer.alloc(one.length * BATCH_EVENTS_MAX, one));
  assert.equal(list.count, BATCH_EVENTS_MAX);
  assert.throws(() => list.scanBatch(Buffer.alloc(one.length * (BATCH_EVENTS_MAX + 1), one)), {
    code: "TOO_LARGE",
  });
});

test("only the first malformed event of a list gets an error with a stack", () => {
  const { stackTraceLimit } = Error;
  const list = new EventList();
  const bad = { ...good, delayMs: 5 };
  list.encodeAll([bad, good, bad]);
  const [first, last] = [list.refusal(0), list.refusal(2)];
  assert.equal(last.message, first.message);
  assert.match(first.stack ?? "", /\n +at /);
  assert.doesNotMatch(last.stack ?? "", /\n +at /);
  assert.equal(list.error[1], eventErrorNumber.none);
  assert.equal(Error.stackTraceLimit, stackTraceLimit);
});
