/** Tests writes that are larger than a NATS message. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { jetstreamManager } from "@nats-io/jetstream";
import { MongoClient } from "mongodb";
import { createClient } from "redis";
import { connectNatsCluster } from "../../src/log/jetstream/connect-nats.ts";
import { longTimeoutOptions } from "../support/cluster-deadlines.ts";
import { startBroker } from "../support/one-broker.ts";
import { requireServer } from "../support/real-server.ts";
import { runCommand } from "../support/server-process.ts";
import type { ServerProcess } from "../support/server-process.ts";
import { startNode } from "../support/start-node.ts";
import { until } from "../support/until.ts";

const MB = 1024 * 1024;

async function redisOf(t: TestContext, server: ServerProcess) {
  const url = `redis://${server.ready.resp ?? ""}`;
  const client = createClient({ url, socket: { reconnectStrategy: false } });
  client.on("error", () => {});
  t.after(() => client.isOpen && client.destroy());
  return client.connect();
}

function documentsOf(t: TestContext, server: ServerProcess) {
  const client = new MongoClient(`mongodb://${server.ready.mongo ?? ""}/?directConnection=true`);
  t.after(() => client.close());
  return client.db("shop").collection<{ _id: number; text: string }>("large");
}

test("a cluster accepts transactions and documents as large as a single server does", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const broker = await startBroker(t, { program });
  const flags = (node: string) => {
    const ports = ["--mongo-addr", "127.0.0.1:0", "--memtable-size", "8MB"];
    return ["--cluster", broker.address, "--node-id", node, ...ports];
  };
  const n1 = (await startNode(t, flags("n1"))).server;
  const n2 = (await startNode(t, flags("n2"), "following")).server;
  const text = "0123456789abcde".repeat(MB);
  await documentsOf(t, n1).insertOne({ _id: 1, text });
  const redis = await redisOf(t, n2);
  assert.deepEqual(await redis.multi().set("a", text).set("b", text).exec(), ["OK", "OK"]);

  // The log is trimmed past these rows, so a new node must copy them.
  const connection = await connectNatsCluster([broker.address], longTimeoutOptions);
  t.after(() => connection.close());
  const { streams } = await jetstreamManager(connection);
  const trimmed = async () => {
    await redis.incr("later");
    return (await streams.info("cronosdb-log-0-parts")).state.messages === 0;
  };
  await until(trimmed);
  const n3 = (await startNode(t, flags("n3"), "following")).server;
  await until(async () => (await runCommand(["cluster", "verify", n3.url("")])).code === 0);
  const { stdout } = await runCommand(["cluster", "status", n1.url("")]);
  assert.match(stdout, /^cronosdb-log-0-parts +1 of 1/m);
  assert.equal((await runCommand(["cluster", "transfer", n1.url(""), "--to", "n3"])).code, 0);
  await n3.logged("Node is leading", "ever");
  assert.ok((await documentsOf(t, n3).findOne({ _id: 1 }))?.text === text);
  const values = await (await redisOf(t, n3)).mGet(["a", "b"]);
  assert.deepEqual(
    values.map((value) => value === text),
    [true, true],
  );
});
