import assert from "node:assert/strict";
import { test } from "node:test";
import { bytesField } from "../../../base/protobuf.ts";
import { joinShares, runsOfBytes, runsOfEvents, sharesOf, topicOfEvent } from "./divide-batch.ts";

const topics = ["a", "a", "b", undefined, "a", "ab"];

test("runs are the same of events and of their bytes, and options are kept apart", () => {
  const events = topics.map((topic) =>
    topic === undefined ? Buffer.from([0xff]) : bytesField(4, topic),
  );
  const option = Buffer.from([0x10, 1]);
  const batch = Buffer.concat([...events.map((event) => bytesField(1, event)), option]);
  const { runs, options } = runsOfBytes(batch);
  const expected = [
    ["a", 2],
    ["b", 1],
    [undefined, 1],
    ["a", 1],
    ["ab", 1],
  ];
  assert.deepEqual(
    runs.map(({ topic, count }) => [topic, count]),
    expected,
  );
  assert.deepEqual(
    runsOfEvents(topics.map((topic) => ({ topic }))).map(({ topic, count }) => [topic, count]),
    expected,
  );
  assert.deepEqual(
    Buffer.concat([...runs.map(({ start, end }) => batch.subarray(start, end)), ...options]),
    batch,
  );
  assert.deepEqual(
    events.map(topicOfEvent),
    topics.map((topic) => topic ?? ""),
  );
  assert.throws(() => runsOfBytes(batch.subarray(0, 3)), /valid protobuf/);
});

test("the receipt names rejected events by their places in the whole batch", () => {
  const shares = sharesOf(runsOfEvents(topics.map((topic) => ({ topic }))), (topic) =>
    topic === "a" ? 1 : 0,
  );
  const receipt = (index: number) => {
    const errors = [{ index, code: "INVALID_ARGUMENT", message: "no" } as const];
    return { published: 2, duplicates: 0, errors, firstOffset: index, lastOffset: index + 1 };
  };
  const { errors, ...sums } = joinShares([...shares.values()], [receipt(2), receipt(1)]);
  assert.deepEqual(
    errors.map(({ index }) => index),
    [3, 4],
  );
  assert.deepEqual(sums, { published: 4, duplicates: 0, firstOffset: 1, lastOffset: 3 });
});
