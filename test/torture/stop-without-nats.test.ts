/** This test is in the long tier because it measures real time with the default deadlines. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { brokerRelays } from "../support/broker-relays.ts";
import type { BrokerRelays } from "../support/broker-relays.ts";
import { openNatsAccount } from "../support/nats-account.ts";
import { requireServer } from "../support/real-server.ts";
import { ServerCluster } from "../support/server-cluster.ts";

/** Docker kills a process this long after SIGTERM. */
const STOP_MS_MAX = 10_000;

test("nodes that have just lost the NATS servers stop in time", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const nats = await openNatsAccount(program);
  const ways = new Map<string, BrokerRelays>();
  const cluster = await ServerCluster.start(nats, {
    optionsOf: async (name) => {
      const relays = await brokerRelays(t, nats);
      ways.set(name, relays);
      return { servers: relays.servers };
    },
  });
  t.after(() => cluster.close());
  await cluster.settled();
  const stopping = cluster.nodes.map(async (node) => {
    const { role = "following" } = node;
    const client = await node.connect();
    await client.check("PING", "+PONG\r\n");
    client.ask("SET k 1");
    await client.line();
    return async () => {
      must(ways.get(node.name)).blackhole();
      client.ask("SET k 2");
      const startMs = performance.now();
      const { code, stderr } = await node.stop();
      const ms = Math.round(performance.now() - startMs);
      t.diagnostic(`${node.name}, ${role}, stopped after ${ms} ms`);
      assert.equal(code, 0, stderr);
      assert.doesNotMatch(stderr, /Rows are not all on disk/);
      // A follower needs fewer NATS requests to stop, so it may finish without this warning.
      if (role === "leading") assert.match(stderr, /shuts down without them/);
      assert.ok(ms < STOP_MS_MAX, stderr);
    };
  });
  await Promise.all((await Promise.all(stopping)).map((stop) => stop()));
});
