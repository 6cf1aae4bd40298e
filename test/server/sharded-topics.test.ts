/** Tests remote workers and transactions while their topic is moved between processes. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectSocket } from "node:net";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { connect } from "../../src/client/connect.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { runCommand } from "../support/server-process.ts";
import { shardedServers } from "../support/sharded-server.ts";
import { until } from "../support/until.ts";

test("a worker gets each event once while its topic moves, and continues after a kill", async (t) => {
  const server = await shardedServers(t).start(["--processes", "2"]);
  await server.logged("All keys are on their shards", "ever");
  // This connection goes to the meta shard's process, so the next goes to the other process.
  await once(
    connectSocket(Number(server.ready.grpc?.split(":")[1]))
      .end()
      .resume(),
    "close",
  );
  const db = await connect(must(server.ready.grpc));
  t.after(() => db.close());
  const handled: string[] = [];
  const worker = db.events.work({ topic: "jobs", concurrency: 4 }, async ({ id }) => {
    await scenarioPause(2);
    handled.push(id);
  });
  const state = { count: 0, isOver: false };
  const publish = () => db.events.publish({ topic: "jobs", id: `${state.count++}`, payload: "x" });
  const allHandled = async (): Promise<void> => {
    await until(() => new Set(handled).size >= state.count);
  };
  const move = async (words: string): Promise<string> => {
    const { stdout, stderr } = await runCommand([
      "cluster",
      "move",
      ...words.split(" "),
      server.url(""),
    ]);
    return stdout + stderr;
  };
  await publish();
  const publishing = (async () => {
    while (!state.isOver) await publish().then(() => scenarioPause(5));
  })();
  assert.match(await move("--shard 1 --topic jobs"), /^1 +up +8192 +0 +1 /m);
  assert.match(await move("--shard 1 --topic job"), /Topic job does not exist/);
  await db.transact(async (tx) =>
    tx.events.publish({ topic: "jobs", id: `${state.count++}`, payload: "x" }),
  );
  assert.match(await move("--shard 1 --topic jobs"), /^1 +up +8192 +0 +1 /m);
  assert.match(await move("--shard 0 --topic jobs --partitions 8"), /must be from 0 to 7: got 8/);
  assert.match(
    await move("--shard 0 --topic jobs --partitions 0-3"),
    /^0 +up +8192 +0 +1 .*\n1 +up +8192 +0 +1 /m,
  );
  const topic = await fetch(server.url("/api/v1/topics/jobs")).then((answer) => answer.text());
  assert.match(topic, /"partitionShards":\[0,0,0,0,1,1,1,1]/);
  state.isOver = true;
  await publishing.then(allHandled);
  assert.equal(handled.length, state.count);

  const ready = server.logged('"shard":1,"process"');
  process.kill(must(server.shards[1]).pid, "SIGKILL");
  await ready;
  await publish().then(allHandled);
  await worker.close();
});
