/** Tests that a tenant's calls through connect() do not depend on the processes of other shards. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { connect } from "../../src/client/connect.ts";
import type { RemoteDatabase } from "../../src/client/connect.ts";
import { RpcClient } from "../../src/client/rpc-client.ts";
import { readUnvalidatedField } from "../../src/engine/operations/operation.ts";
import { defineJob, defineWorkflow } from "../../src/index.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { awaitWithTimeout } from "../../src/ports/sleep.ts";
import { decodeDataValue, encodeDataValue } from "../../src/protocols/grpc/messages/data-values.ts";
import { shardedServers } from "../support/sharded-server.ts";
import { until } from "../support/until.ts";

const ship = defineJob<string, string>("ship");
const deliver = defineWorkflow("deliver", (flow, id: string) => flow.job("ship", ship, id));
const onboard = defineWorkflow("onboard", async (flow, id: string) => {
  await flow.transact("first", async (tx) => {
    await tx
      .namespace(flow.namespace)
      .bucket("orders")
      .updateOne({ _id: id }, { $set: { isSeen: true } });
  });
  await flow.waitFor("paid");
  await flow.child("deliver", deliver, id);
  return flow.step("last", () => id);
});

/** Creates namespaces until one has its home outside of shard 0. */
async function createTenant(db: RemoteDatabase, address: string) {
  const calls = RpcClient.to(address, { direct: false });
  for (let number = 0; ; number++) {
    const name = `tenant${number}`;
    await db.namespaces.create(name);
    const request = { arguments: [encodeDataValue(["namespace", name, ""])] };
    const located = decodeDataValue(await calls.call("DataService", "Locate", request));
    const home = Number(readUnvalidatedField(located, "owners"));
    if (home === 0) continue;
    calls.close();
    return { name, home };
  }
}

async function placeOrder(db: RemoteDatabase, name: string, id: string): Promise<void> {
  const tenant = db.namespace(name);
  await db.transact(async (tx) => {
    await tx.namespace(name).bucket("orders").insert({ _id: id });
    await tx.namespace(name).jobs.add(ship, id, { id, in: 5 });
  });
  assert.equal(await tenant.jobs.handle(ship, id).result(), id);
  const run = await tenant.workflows.start(onboard, id, id);
  await tenant.workflows.signal(onboard, id, "paid", {});
  assert.equal(await run.result(), id);
  assert.equal((await tenant.bucket("orders").find({ _id: id, isSeen: true }).toArray()).length, 1);
  const counted = tenant.bucket("orders").aggregate([{ $match: { _id: id } }, { $count: "n" }]);
  assert.deepEqual(await counted.toArray(), [{ n: 1 }]);
  await tenant.events.setFailurePolicy("ship", { deadLetterTopic: "unshipped" });
}

test("a tenant works while another shard is frozen or killed, even shard 0", async (t) => {
  const server = await shardedServers(t).start(["--processes", "3"]);
  const address = must(server.ready.grpc);
  const clients: RemoteDatabase[] = [];
  // Connections are handed out in turn. The extra one varies the process that gets a client's first.
  const addClients = async (): Promise<void> => {
    for (let skipped = 0; skipped < 3; skipped++) {
      for (let n = 0; n < skipped; n++) await (await connect(address, { direct: false })).close();
      clients.push(await connect(address));
    }
  };
  const signal = (shard: number, name: string) =>
    process.kill(must(server.shards[shard]).pid, name);
  try {
    await addClients();
    const first = must(clients[0]);
    const { name, home } = await createTenant(first, address);
    await first.namespace(name).bucket("orders").insert({});
    first.namespace(name).workflows.work(onboard);
    first.namespace(name).workflows.work(deliver);
    first.namespace(name).jobs.work(ship, {}, (id, run) => run.progress(1).then(() => id));
    let count = 0;
    const round = () => Promise.all(clients.map((db) => placeOrder(db, name, `${count++}`)));
    await placeOrder(first, name, "creates the topics");

    const other = 3 - home;
    const { pid } = must(server.shards[other]);
    signal(other, "SIGSTOP");
    await addClients();
    await round();
    assert.equal(server.shards[other]?.pid, pid, "The calls must not have waited for a restart");
    const restarted = server.logged(`"shard":${other},"process"`);
    signal(other, "SIGKILL");
    await Promise.all([round(), restarted]);

    // The clients need shard 0 until they have located the tenant.
    await until(async () => {
      await round();
      signal(0, "SIGSTOP");
      const done = round();
      const answered = awaitWithTimeout(new RealClock(), 3_000, done);
      await answered.finally(() => signal(0, "SIGCONT"));
      return (await done) && answered;
    });

    // The home passes these calls to shard 0, which creates the bucket and the topic.
    const tenant = first.namespace(name);
    await tenant
      .bucket("orders")
      .aggregate([{ $limit: 2 }, { $out: "copy" }])
      .toArray();
    assert.equal(await tenant.bucket("copy").countDocuments(), 2);
    await tenant.events.setFailurePolicy("ship", { deadLetterTopic: "lost" });
    assert.ok((await tenant.events.listTopics()).some(({ topic }) => topic === "lost"));

    // The stopped supervisor cannot restart shard 0.
    server.signal("SIGSTOP");
    signal(0, "SIGKILL");
    await round().finally(() => server.signal("SIGCONT"));
    await server.logged('"shard":0,"process"');
    await round();
  } finally {
    await Promise.all(clients.map((db) => db.close()));
  }
});

test("workers and watches return to shard 0 after its restart", async (t) => {
  const server = await shardedServers(t).start(["--processes", "2"]);
  await server.logged("All keys are on their shards", "ever");
  const db = await connect(must(server.ready.grpc), { retryMs: 60_000 });
  t.after(() => db.close());
  db.jobs.work(ship, {}, (id) => id);
  const changes = db.bucket("orders").watch();
  await changes.opened;
  let count = 0;
  const round = async (): Promise<true> => {
    const id = `${count++}`;
    await db.bucket("orders").insert({ _id: id });
    assert.equal((await changes.next()).value?.id, id);
    assert.equal(await (await db.jobs.add(ship, id)).result(), id);
    return true;
  };
  await round();

  // While shard 0 restarts, the client can reconnect only to the other process.
  const restarted = server.logged('"shard":0,"process"');
  process.kill(must(server.shards[0]).pid, "SIGKILL");
  await restarted;
  const other = must(server.shards[1]).pid;
  await until(async () => {
    process.kill(other, "SIGSTOP");
    const done = round();
    const answered = awaitWithTimeout(new RealClock(), 1_000, done);
    await answered.finally(() => process.kill(other, "SIGCONT"));
    return (await done) && answered;
  });
});
