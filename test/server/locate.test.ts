import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../support/sharded-topics.ts";
import { RpcClient } from "../../src/client/rpc-client.ts";
import { readUnvalidatedField } from "../../src/engine/operations/operation.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { listenGrpc } from "../../src/protocols/grpc/listen.ts";
import { decodeDataValue, encodeDataValue } from "../../src/protocols/grpc/messages/data-values.ts";
import type { DataValue } from "../../src/protocols/grpc/messages/data-values.ts";

test("Locate returns the owners of the data that its user may access, unless limits are set", async (t) => {
  const world = await TopicShards.start(t);
  const engine = world.all.engine(0);
  for (const topic of ["own", "secret"]) await world.create(topic, 2);
  await world.divide("own-divided", [1, 2]);
  await world.done(world.all.connect(0).call("ACL SETUSER ann on nopass +@all %W~own*"));
  const listener = await listenGrpc({ engine, clock: new RealClock(), address: "127.0.0.1:0" });
  const calls = RpcClient.to(listener.address, { username: "ann", password: "any" });
  t.after(() => listener.close().finally(() => calls.close()));
  const locate = async (args: readonly DataValue[]): Promise<unknown> => {
    const request = { arguments: args.map(encodeDataValue) };
    return decodeDataValue(await calls.call("DataService", "Locate", request));
  };
  const topics = ["own", "secret", "own-missing", "own-divided"].map((name) => ["topic", "", name]);
  const located = await locate([...topics, ["map", "", ""], ["bucket", "missing", "own"]]);
  assert.deepEqual(readUnvalidatedField(located, "owners"), [2, -1, -1, -1, 0, -1]);
  for (const wrong of [["topic"], [["table", "", "own"]], Array(1_001).fill(topics[0])]) {
    await assert.rejects(locate(wrong), { code: "INVALID_ARGUMENT" });
  }
  await world.done(engine.limits.set({ kind: "users", name: "ann" }, { connections: 1 }));
  assert.equal(await locate(topics), undefined);
});
