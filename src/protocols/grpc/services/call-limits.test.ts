import assert from "node:assert/strict";
import { test } from "node:test";
import { Metadata } from "@grpc/grpc-js";
import { openLimitsTestEngine } from "../../../../test/support/limited-engine.ts";
import { encodeBytesField } from "../../../base/protobuf.ts";
import { enforceRequestLimits, CallLimiter } from "./call-limits.ts";

test("CallLimiter counts each request once, and the connection until the call ends", async (t) => {
  const { engine } = await openLimitsTestEngine();
  t.after(() => engine.close());
  const { limits, users } = engine;
  const rpcs = ["Ack", "Publish", "Transact"];
  const needed = () => rpcs.map((rpc) => CallLimiter.isNeeded(limits, rpc));
  assert.deepEqual(needed(), [false, false, true]);
  const many = { requestsPerSecond: 99, eventsPerSecond: 99, connections: 99 };
  await limits.set({ kind: "users", name: "default" }, many);
  assert.deepEqual(needed(), [false, true, true]);
  const used = () => limits.list().map((each) => each.used);
  const open = (method: string, metadata = new Metadata()): CallLimiter => {
    const whose = { account: () => users.default, namespaceOf: () => "global" };
    return new CallLimiter(limits, metadata, { ...whose, method, remoteAddress: "a:1" });
  };

  const subscription = open("Subscribe");
  for (let messages = 0; messages < 3; messages++) subscription.received({});
  assert.deepEqual(used(), [1, 0, 1]);
  const metadata = new Metadata();
  const stream = open("PublishStream", metadata);
  // The request has two events, a flag and a truncated field.
  const batch = Buffer.concat([
    encodeBytesField(1, "a"),
    encodeBytesField(1, "b"),
    Buffer.of(16, 1, 10, 9),
  ]);
  stream.received(batch);
  enforceRequestLimits(metadata, batch);
  subscription.end();
  assert.deepEqual(used(), [2, 2, 1]);
  stream.end();
  enforceRequestLimits(metadata, batch);
  assert.deepEqual(used(), [2, 2, 0]);
});
