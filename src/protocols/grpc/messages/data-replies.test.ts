import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../../../ports/simulated-clock.ts";
import { encodeCallReply, encodeTransactReply } from "./data-replies.ts";
import { encodeDataValue } from "./data-values.ts";
import { messageCodecByName } from "./proto-file.ts";

test("a list that is serialized in slices has the same bytes as its message", async () => {
  const clock = new SimulatedClock();
  const { serialize } = messageCodecByName("DataValue");
  const value = Array.from({ length: 9000 }, (_, score) => ({ member: Buffer.from("m"), score }));
  assert.deepEqual(await encodeCallReply(value, clock), serialize(encodeDataValue(value)));
  assert.deepEqual(await encodeTransactReply(value, clock), serialize(encodeDataValue({ value })));
});
