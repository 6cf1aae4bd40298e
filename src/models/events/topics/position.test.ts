import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { decodeGroupPosition, encodeGroupPosition } from "./position.ts";

const u48 = fc.nat({ max: 2 ** 48 - 1 });
const plain = { noNullPrototype: true } as const;
const gap = fc.record({ sequence: u48, count: fc.nat({ max: 2 ** 32 - 1 }) }, plain);
const position = fc.record(
  { sequence: u48, offset: u48, offsetMin: u48, dueMin: u48, gaps: fc.array(gap) },
  plain,
);

test("decodeGroupPosition() gives back what encodeGroupPosition() wrote", () => {
  fc.assert(
    fc.property(position, (each) => {
      assert.deepEqual(decodeGroupPosition(encodeGroupPosition(each)), each);
    }),
  );
});

test("encodeGroupPosition() writes the documented bytes", () => {
  const bytes = encodeGroupPosition({
    sequence: 0x010203040506,
    offset: 2,
    offsetMin: 3,
    dueMin: 4,
    gaps: [{ sequence: 5, count: 6 }],
  });
  const expected = "060504030201" + "020000000000" + "030000000000" + "040000000000";
  assert.equal(bytes.toString("hex"), `${expected}01000000${"050000000000"}06000000`);
});

test("encodeGroupPosition() stores dueMinEnd only together with a minimum due time", () => {
  const start = { sequence: 9, offset: 8, offsetMin: 0, gaps: [{ sequence: 5, count: 6 }] };
  const byTime = { ...start, dueMin: 4, dueMinEnd: 2 ** 48 - 1 };
  assert.deepEqual(decodeGroupPosition(encodeGroupPosition(byTime)), byTime);
  const others = encodeGroupPosition({ ...start, dueMin: 0, dueMinEnd: 7 });
  assert.deepEqual(decodeGroupPosition(others), { ...start, dueMin: 0 });
});

test("decodeGroupPosition() reads a view into larger bytes", () => {
  const row = encodeGroupPosition({ sequence: 9, offset: 8, offsetMin: 0, dueMin: 0, gaps: [] });
  const larger = Buffer.concat([Buffer.alloc(5, 1), row, Buffer.alloc(5, 1)]);
  assert.equal(decodeGroupPosition(larger.subarray(5, 5 + row.length)).sequence, 9);
});

test("encodeGroupPosition() stores the cancelled events after the place of dueMinEnd", () => {
  const start = { sequence: 9, offset: 8, offsetMin: 0, dueMin: 0, gaps: [] };
  for (const each of [start, { ...start, dueMin: 4, dueMinEnd: 7 }]) {
    const row = encodeGroupPosition({ ...each, cancelled: 3 });
    assert.equal(row.subarray(34).toString("hex"), "030000000000");
    assert.deepEqual(decodeGroupPosition(row), { ...each, cancelled: 3 });
    assert.deepEqual(encodeGroupPosition({ ...each, cancelled: 0 }), encodeGroupPosition(each));
  }
  const withoutEnd = { ...start, dueMin: 4 };
  const row = encodeGroupPosition({ ...withoutEnd, cancelled: 3 });
  assert.deepEqual(decodeGroupPosition(row), withoutEnd);
});
