import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeBytesField, encodeVarintField } from "../../../base/protobuf.ts";
import { readOrigin, readScheduleTime, withScheduleTime } from "./schedule-time.ts";

const id = encodeBytesField(1, "id");
const payload = encodeBytesField(3, "payload");
const at = (time: number): Buffer => encodeVarintField(2, time);

const cases: readonly (readonly [string, readonly Buffer[], readonly Buffer[]])[] = [
  ["in the middle: it stays", [id, at(5), payload], [id, at(5), payload, at(9)]],
  ["at the end: it stays", [id, payload, at(5)], [id, payload, at(5), at(9)]],
  ["appended: it is replaced", [id, at(5), payload, at(7)], [id, at(5), payload, at(9)]],
  ["absent", [id, payload], [id, payload, at(9)]],
];

for (const [name, before, after] of cases) {
  test(`withScheduleTime() with an earlier time ${name}`, () => {
    const moved = withScheduleTime(Buffer.concat(before), 9);
    assert.deepEqual(moved, Buffer.concat(after));
    assert.equal(readScheduleTime(moved, 0, moved.length), 9);
  });
}

const created = (time: number): Buffer => encodeVarintField(6, time);
const originOf = (event: Buffer) => readOrigin(event, 0, event.length);

test("withScheduleTime() keeps the first origin, and the event does not grow", () => {
  const copy = withScheduleTime(Buffer.concat([id, at(5), payload]), 7, 1);
  for (const createdAt of [2, undefined]) {
    const moved = withScheduleTime(copy, 9, createdAt);
    assert.deepEqual(moved, Buffer.concat([id, at(5), payload, at(9), created(1)]));
    assert.equal(originOf(moved), 1);
  }
});

test("readOrigin() ignores a creation time that a client has published", () => {
  for (const fields of [
    [at(5), payload],
    [payload, at(5)],
  ]) {
    const event = Buffer.concat([id, ...fields, created(1)]);
    const all = [event, withScheduleTime(event, 9), withScheduleTime(event, 9, 3)];
    assert.deepEqual(all.map(originOf), [undefined, undefined, 3]);
  }
});

test("readScheduleTime() returns the event's last time field and ignores neighbouring events", () => {
  const event = Buffer.concat([id, at(5), payload, at(2 ** 47)]);
  const bytes = Buffer.concat([at(1), event, at(2)]);
  assert.equal(readScheduleTime(bytes, 2, 2 + event.length), 2 ** 47);
});
