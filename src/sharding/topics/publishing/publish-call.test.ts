import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeBytesField } from "../../../base/protobuf.ts";
import {
  parsePublishCallEvents,
  mergePublishReceipts,
  splitPublishByTarget,
  topicsOfPublishCall,
} from "./publish-call.ts";
import type { PublishCall } from "./publish-call.ts";

const topics = ["a", "a", "b", undefined, "a", "ab"];
const events = topics.map((topic, at) => {
  if (topic === undefined) return Buffer.from([0xff]);
  return Buffer.concat([encodeBytesField(4, topic), encodeBytesField(3, "x".repeat(70 * at))]);
});
const batchOf = (own: readonly Buffer[]): PublishCall => {
  const bytes = Buffer.concat([
    Buffer.from([0x10, 1]),
    ...own.map((each) => encodeBytesField(1, each)),
  ]);
  return { call: "publishBatchEncoded", args: [bytes, undefined] };
};

test("the topics of a request are found in events and in their bytes", () => {
  assert.deepEqual(topicsOfPublishCall(batchOf(events)), ["a", "b", "", "ab"]);
  const objects = ["a", "b", "a"].map((topic) => ({ topic, id: "1", payload: "x" }));
  assert.deepEqual(topicsOfPublishCall({ call: "publishBatch", args: [objects] }), ["a", "b"]);
  assert.deepEqual(
    topicsOfPublishCall({ call: "publishEncoded", args: [encodeBytesField(4, "ä")] }),
    ["ä"],
  );
  assert.throws(() =>
    topicsOfPublishCall({ call: "publishBatchEncoded", args: [Buffer.from([0xff])] }),
  );
});

test("the parts of a split request keep the order of the events and the options", () => {
  const request = batchOf(events);
  const shares = splitPublishByTarget(
    request,
    parsePublishCallEvents(request, 0),
    [1, 1, 2, 0, 1, 2],
  );
  assert.deepEqual(
    shares.map(({ target, positions }) => [target, ...positions].join(" ")),
    ["1 0 1 4", "2 2 5", "0 3"],
  );
  for (const { positions, request: own } of shares) {
    assert.deepEqual(own, batchOf(events.filter((_, at) => positions.includes(at))));
  }
});

test("errors get their positions in the whole batch, and a failed part fails the batch", async () => {
  const receipt = (index: number) => {
    const errors = [{ index, code: "INVALID_ARGUMENT", message: "" } as const];
    return Promise.resolve({ published: 1, duplicates: 0, errors, firstOffset: 3, lastOffset: 3 });
  };
  const shares = [{ positions: [0, 3] }, { positions: [1, 2] }];
  const joined = await mergePublishReceipts(shares, [receipt(1), receipt(0)]);
  assert.ok("errors" in joined);
  assert.deepEqual([joined.published, ...joined.errors.map(({ index }) => index)], [2, 1, 3]);
  await assert.rejects(
    mergePublishReceipts(shares, [Promise.reject(new Error("no")), receipt(0)]),
    /no/,
  );
});
