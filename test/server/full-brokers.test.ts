/** Tests brokers that fill up because the log is retained for a missing node. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { createClient } from "redis";
import { connectNode } from "../../src/cluster/connect-node.ts";
import { longTimeoutOptions } from "../support/cluster-deadlines.ts";
import { NatsCluster } from "../support/nats-cluster.ts";
import { natsAccountConfig, withoutAccountInfo } from "../support/nats-permissions.ts";
import { startBroker } from "../support/one-broker.ts";
import { requireServer } from "../support/real-server.ts";
import { runCommand } from "../support/server-process.ts";
import { waitForStableShards, twoShardFlags } from "../support/settled-shards.ts";
import { startNode } from "../support/start-node.ts";
import { until } from "../support/until.ts";

const MB = 2 ** 20;

test("a full broker is trimmed while reads continue", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const broker = await startBroker(t, { program, storeMax: "24MB" });
  const flags = (node: string) => {
    return ["--cluster", broker.address, "--node-id", node, "--memtable-size", "1MB"];
  };
  const { server } = await startNode(t, flags("n1"));
  const missing = await startNode(t, flags("n2"), "following");
  const isEqual = async () => (await runCommand(["cluster", "verify", server.url("")])).code === 0;
  await until(isEqual);
  await missing.server.stop("SIGKILL");
  const view = async () => (await fetch(server.url("/api/v1/cluster"))).text();
  await until(async () => (await view()).includes('"gone"'));

  const client = createClient({ url: `redis://${server.ready.resp ?? ""}` });
  client.on("error", () => {});
  t.after(() => client.destroy());
  await client.connect();
  const value = "x".repeat(250_000);
  const refused = new Set<number>();
  for (let count = 0; count < 200; count++) {
    await until(async () => {
      const isStored = await client.set(`key${count % 4}`, value).then(Boolean, () => false);
      if (!isStored) refused.add(count);
      assert.equal(await client.exists("key0"), 1);
      return isStored;
    });
  }
  // The number of refusals depends on flush speed. log-space-guard.test.ts covers the details.
  assert.ok(refused.size > 0);
  await server.logged("The NATS servers are full, with 2", "ever");

  await startNode(t, flags("n2"), "following");
  await until(isEqual);
});

test("three brokers never get full, also without their monitoring ports", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const nats = await NatsCluster.start(program, { storeMax: "24MB" });
  t.after(() => nats.stop());
  // The log is retained because the node has never seen another node.
  const flags = [`--cluster=${nats.addresses.join()}`, "--node-id=n1", "--memtable-size=1MB"];
  const { server } = await startNode(t, flags);
  const client = createClient({ url: `redis://${server.ready.resp ?? ""}` });
  client.on("error", () => {});
  t.after(() => client.destroy());
  await client.connect();
  const set = () => client.set("key", "x".repeat(MB / 4)).then(Boolean, () => false);
  for (let count = 0; count < 200; count++) await until(set);
  await server.logged("MB left, with", "ever");
  for (const name of nats.serverNames) assert.doesNotMatch(await nats.log(name), /limits exceeded/);
});

/** Starts a two-shard node, which retains both logs because it has never seen another node. */
async function twoLogs(t: TestContext, flags: readonly string[]) {
  const own = ["--node-id=n1", "--memtable-size=1MB", ...twoShardFlags];
  const { server } = await startNode(t, [...flags, ...own]);
  await waitForStableShards(server, 0);
  const client = createClient({ url: `redis://${server.ready.resp ?? ""}` });
  client.on("error", () => {});
  t.after(() => client.destroy());
  await client.connect();
  // The keys "b" and "a" hash to slots 3300 and 15495.
  const set = (shard: number) => client.set(shard === 0 ? "b" : "a", "x".repeat(MB / 4));
  return { server, set };
}

test("with a known limit no write is refused, whichever shard's log has the space", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const broker = await startBroker(t, { program, storeMax: "32MB" });
  const flags = [`--cluster=${broker.address}`, `--cluster-monitor=${broker.monitor}`];
  const { server, set } = await twoLogs(t, flags);
  for (const shard of [1, 0]) for (let count = 0; count < 160; count++) await set(shard);
  const { stderr } = await server.stop();
  for (const shard of [0, 1]) assert.match(stderr, new RegExp(`MB left, .*-log-${shard}\\. `));
  assert.doesNotMatch(stderr, /are full/);
});

test("with an unknown limit, a refused write causes an idle shard's log to be trimmed", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const settings = natsAccountConfig("max_file: 32MB", withoutAccountInfo);
  const broker = await startBroker(t, { program, settings });
  const { server, set } = await twoLogs(t, [`--cluster=u:p@${broker.address}`]);
  const megabytesOf = async (shard: number): Promise<number> => {
    const place = {
      ...longTimeoutOptions,
      servers: [`u:p@${broker.address}`],
      node: "n",
      isReader: true,
    };
    const connection = await connectNode({ ...place, shard: String(shard) });
    return (await connection.log.state().finally(() => connection.close())).bytes / MB;
  };
  for (let count = 0; count < 112; count++) await set(1);
  assert.ok((await megabytesOf(1)) > 28);
  await until(() =>
    set(0).then(
      () => false,
      () => true,
    ),
  );
  await until(async () => (await megabytesOf(1)) < 8);
  await until(() => set(0).then(Boolean, () => false));
  for (let count = 0; count < 160; count++) await set(0);
  const { stderr } = await server.stop();
  assert.match(stderr, /are full, with 32 MB in the logs/);
  assert.doesNotMatch(stderr, /permission/i);
});
