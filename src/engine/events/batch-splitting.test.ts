import assert from "node:assert/strict";
import { test } from "node:test";
import { splitEncodedBatch, splitEventBatch, mergeBatchReceipts } from "./batch-splitting.ts";

const event = (id: string, size: number) => ({ topic: "t", id, at: 1, payload: "x".repeat(size) });

test("splitEventBatch() keeps a small batch whole and splits a large one in order", () => {
  const small = [event("a", 1), event("b", 1)];
  assert.deepEqual(splitEventBatch(small), [small]);
  assert.deepEqual(splitEventBatch([]), [[]]);
  const many = Array.from({ length: 12_000 }, (_, k) => event(String(k), 0));
  const large = Array.from({ length: 7 }, (_, k) => event(String(k), 1_000_000));
  for (const [events, sizes] of [
    [many, [5000, 5000, 2000]],
    [large, [3, 3, 1]],
  ] as const) {
    const parts = splitEventBatch(events);
    assert.deepEqual(
      parts.map(({ length }) => length),
      sizes,
    );
    assert.deepEqual(parts.flat(), events);
  }
});

/** A PublishBatchRequest with events of these ids, and allow_duplicate. */
function request(ids: readonly string[]): Buffer {
  const events = ids.map((id) => Buffer.from(`\n${char(id.length + 2)}\n${char(id.length)}${id}`));
  return Buffer.concat([...events, Buffer.from([0x10, 1])]);
}

function char(code: number): string {
  return String.fromCharCode(code);
}

test("splitEncodedBatch() splits a PublishBatchRequest at event boundaries", () => {
  const ids = Array.from({ length: 12_000 }, (_, k) => String(k));
  const whole = request(ids);
  const { parts, options } = splitEncodedBatch(whole);
  assert.deepEqual(options, { allowDuplicate: true, replace: false });
  assert.deepEqual(Buffer.concat(parts), whole);
  assert.equal(parts[0]?.length, request(ids.slice(0, 5000)).length - 2);
  assert.equal(parts[1]?.length, request(ids.slice(5000, 10_000)).length - 2);
  assert.equal(splitEncodedBatch(Buffer.alloc(0)).parts.length, 1);
  assert.throws(() => splitEncodedBatch(Buffer.from([0x0a, 0x05])), { code: "INVALID_ARGUMENT" });
});

test("a batch of too many events is refused before any is stored", () => {
  const none = Array.from({ length: 100_001 }, () => event("a", 0));
  assert.throws(() => splitEventBatch(none), { code: "TOO_LARGE" });
  const empty = Buffer.alloc(2 * 100_001, Buffer.from([0x0a, 0]));
  assert.throws(() => splitEncodedBatch(empty), { code: "TOO_LARGE" });
  assert.equal(splitEncodedBatch(empty.subarray(2)).parts.length, 20);
});

test("mergeBatchReceipts() reports positions relative to the whole batch", () => {
  const none = { published: 0, duplicates: 1, firstOffset: -1, lastOffset: -1 };
  const error = { index: 1, code: "INVALID_ARGUMENT", message: "m" } as const;
  const positionOf = (part: number, index: number) => ([0, 3, 5][part] ?? 0) + index;
  const receipts = [
    { published: 2, duplicates: 0, firstOffset: 3, lastOffset: 9, errors: [error], replaced: 1 },
    { ...none, errors: [error], replaced: 0 },
    { published: 1, duplicates: 0, firstOffset: 1, lastOffset: 1, errors: [], replaced: 2 },
  ];
  assert.deepEqual(mergeBatchReceipts(receipts, positionOf), {
    published: 3,
    duplicates: 1,
    errors: [error, { ...error, index: 4 }],
    firstOffset: 1,
    lastOffset: 9,
    replaced: 3,
  });
  assert.equal(mergeBatchReceipts([{ ...none, errors: [] }], positionOf).firstOffset, -1);
});
