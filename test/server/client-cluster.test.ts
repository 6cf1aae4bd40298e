/** Tests clients against a real cluster of three nodes and three NATS servers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MongoClient } from "mongodb";
import { must } from "../../src/base/assert.ts";
import { connect } from "../../src/index.ts";
import { brokerRelays } from "../support/broker-relays.ts";
import type { BrokerRelays } from "../support/broker-relays.ts";
import { failoverFlags } from "../support/cluster-deadlines.ts";
import { openNatsAccount } from "../support/nats-account.ts";
import type { NodeProcess } from "../support/node-process.ts";
import { freePort, requireServer } from "../support/real-server.ts";
import { ServerCluster } from "../support/server-cluster.ts";
import { until } from "../support/until.ts";

/** The publisher outpaces the worker, so its lead is limited to this many events. */
const BACKLOG_MAX = 20;

/** Isolates the leader during calls. Calls pinned to it must fail, and `write` must succeed. */
async function cutOff(
  leader: NodeProcess,
  relays: BrokerRelays,
  write: () => Promise<unknown>,
): Promise<void> {
  const blocked = await leader.connect();
  const writing = await leader.connect();
  blocked.ask("PING", "EVENT.TAKE quiet GROUP g BLOCK 0");
  await blocked.expect("+PONG\r\n");
  relays.blackhole();
  writing.ask("SET k v");
  const create = () => fetch(leader.url("/query?q=CREATE+DATABASE+d"), { method: "POST" });
  const [answer] = await Promise.all([create(), write()]);
  assert.match(await answer.text(), /Outcome .* is not known/);
  await Promise.all([blocked.closed, writing.closed]);
  assert.match(writing.received, /^-TRYAGAIN Outcome .* is not known/);
  const refused = await until(() => create().catch(() => undefined));
  assert.equal(refused.status, 503);
  assert.match(await refused.text(), /cut off from the cluster/);
}

test("clients keep working when the leader is killed, paused or isolated", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const nats = await openNatsAccount(program);
  const ways = new Map<string, BrokerRelays>();
  const mongoAddresses: string[] = [];
  const cluster = await ServerCluster.start(nats, {
    flags: failoverFlags,
    optionsOf: async (name) => {
      const relays = await brokerRelays(t, nats);
      ways.set(name, relays);
      mongoAddresses.push(`127.0.0.1:${await freePort()}`);
      return { servers: relays.servers, flags: [`--mongo-addr=${mongoAddresses.at(-1)}`] };
    },
  });
  const mongo = new MongoClient(`mongodb://${mongoAddresses.join(",")}/?replicaSet=rs0`);
  t.after(async () => {
    await mongo.close();
    await cluster.close();
  });
  const first = await cluster.settled();
  const db = await connect(cluster.nodes.map(({ ready }) => ready.grpc));
  const over = new AbortController();
  const published: string[] = [];
  const handled: Set<string> = new Set();
  const failed: unknown[] = [];
  const onFailure = (error: unknown): void => void failed.push(error);
  db.events.work({ topic: "t", concurrency: 2, onFailure }, async ({ id }) => {
    await db.transact(async (tx) => {
      if ((await tx.keys().set(`done:${id}`, "", { nx: true })).stored) {
        await tx.keys().increment("count");
      }
    });
    handled.add(id);
  });
  const publishing = (async (): Promise<void> => {
    while (!over.signal.aborted) {
      const id = `e${published.length}`;
      await db.events.publish({ topic: "t", id, payload: "p" });
      published.push(id);
      await cluster.until(() => published.length - handled.size < BACKLOG_MAX);
    }
  })();
  const goOn = async (): Promise<void> => {
    const enough = handled.size + 50;
    await Promise.race([cluster.until(() => handled.size >= enough), publishing]);
  };

  await goOn();
  await first.stop("SIGKILL");
  const second = await cluster.leader();
  await goOn();
  second.signal("SIGSTOP");
  const third = await cluster.leader(second);
  await goOn();
  second.signal("SIGCONT");
  await goOn();

  await cluster.until(() => second.role === "following");
  const items = mongo.db("shop").collection<{ _id: number }>("items");
  await items.insertOne({ _id: 1 });
  await cutOff(third, must(ways.get(third.name)), () => items.insertOne({ _id: 2 }));
  await goOn();
  const { at: ledAt } = must((await cluster.leader(third)).roles.at(-1));
  t.diagnostic(`All clients worked ${Math.round(performance.now() - ledAt)} ms after the takeover`);
  assert.equal(await items.countDocuments(), 2);
  // Close the driver before the relays, or it would search for a server until it times out.
  await mongo.close();
  over.abort();
  await publishing;
  await cluster.until(() => handled.size === published.length);
  assert.equal(String(await db.keys.get("count")), String(published.length));
  assert.deepEqual(failed, []);
  await db.close();
});
