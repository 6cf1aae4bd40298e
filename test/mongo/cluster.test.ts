/** Tests that the official driver finds a cluster's leader, including after a failover. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Long, MongoClient } from "mongodb";
import { failoverFlags } from "../support/cluster-deadlines.ts";
import { openNatsAccount } from "../support/nats-account.ts";
import { freePort, requireServer } from "../support/real-server.ts";
import { ServerCluster } from "../support/server-cluster.ts";

test("clients fail over to the next leader, and any node accepts commands", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const addresses = new Map<string, string>();
  const cluster = await ServerCluster.start(await openNatsAccount(program), {
    flags: failoverFlags,
    optionsOf: async (name) => {
      const address = `127.0.0.1:${await freePort()}`;
      addresses.set(name, address);
      return { flags: ["--mongo-addr", address] };
    },
  });
  const clients: MongoClient[] = [];
  const over = new AbortController();
  t.after(async () => {
    over.abort();
    // Close the clients first, or they would search for a server until they time out.
    await Promise.all(clients.map((each) => each.close()));
    await cluster.close();
  });
  const first = await cluster.settled();
  const client = new MongoClient(`mongodb://${[...addresses.values()].join(",")}/?replicaSet=rs0`, {
    serverSelectionTimeoutMS: 60_000,
    heartbeatFrequencyMS: 500,
  });
  clients.push(client);
  const items = client.db("shop").collection<{ _id: number }>("items");
  await items.insertOne({ _id: 1 });

  const [other] = cluster.followers(first);
  const direct = new MongoClient(`mongodb://${addresses.get(other?.name ?? "")}/`, {
    directConnection: true,
    readPreference: "secondaryPreferred",
  });
  clients.push(direct);
  const { me, secondary, hosts, primary } = await direct.db("admin").command({ hello: 1 });
  assert.deepEqual([me, secondary], [addresses.get(other?.name ?? ""), true]);
  assert.deepEqual(hosts.toSorted(), [...addresses.values()].toSorted());
  assert.equal(primary, addresses.get(first.name));
  const there = direct.db("shop").collection<{ _id: number }>("items");
  assert.deepEqual(await there.findOne(), { _id: 1 });

  const increase = {
    update: "items",
    updates: [{ q: { _id: 1 }, u: { $inc: { count: 1 } } }],
    txnNumber: Long.fromNumber(1_000),
  };
  const session = client.startSession();
  assert.equal((await client.db("shop").command(increase, { session }))["n"], 1);
  // The driver does not retry an operation whose connection is refused at the start.
  const isNoticed = new Promise<void>((resolve) => {
    client.on("serverDescriptionChanged", ({ address, newDescription }) => {
      if (address === addresses.get(first.name) && newDescription.type === "Unknown") resolve();
    });
  });
  await first.stop("SIGKILL");
  await isNoticed;
  await items.insertOne({ _id: 2 });
  // The new leader recognizes the retried write.
  assert.equal((await client.db("shop").command(increase, { session }))["n"], 1);
  assert.deepEqual(await items.find().toArray(), [{ _id: 1, count: 1 }, { _id: 2 }]);

  // With the default heartbeat of 10 s only the streamed hello reports the hand-over.
  const plain = new MongoClient(`mongodb://${[...addresses.values()].join(",")}/?replicaSet=rs0`);
  clients.push(plain);
  const second = await cluster.leader();
  const [last] = cluster.followers(second);
  const counters = plain.db("shop").collection<{ _id: number; count: number }>("counters");
  let count = 0;
  const writing = Promise.all(
    Array.from({ length: 4 }, async () => {
      for (; !over.signal.aborted; count++) {
        await counters.updateOne({ _id: 1 }, { $inc: { count: 1 } }, { upsert: true });
      }
    }),
  );
  await Promise.race([writing, cluster.until(() => count > 10)]);
  const stopping = second.stop().finally(() => over.abort());
  const isRefused = () =>
    second.connect().then(
      (each) => void each.close(),
      () => true,
    );
  await Promise.race([writing, cluster.until(isRefused)]);
  assert.equal((await last?.view())?.leader, last?.name, "The ports close after the hand-over");
  const [{ code, stderr }] = await Promise.all([stopping, writing]);
  assert.equal(code, 0, stderr);
  assert.deepEqual(await counters.findOne(), { _id: 1, count });
});
