/** Tests starting and reconfiguring a real cluster of three nodes with two shards. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { Redis } from "ioredis";
import { must } from "../../src/base/assert.ts";
import { fetchClusterStatus } from "../../src/cli/cluster/remote-cluster.ts";
import { failoverFlags, longTimeoutOptions } from "../support/cluster-deadlines.ts";
import { NatsCluster } from "../support/nats-cluster.ts";
import type { NodeProcess } from "../support/node-process.ts";
import { requireServer } from "../support/real-server.ts";
import { ServerCluster } from "../support/server-cluster.ts";
import { runCommand } from "../support/server-process.ts";
import { waitForStableShards, twoShardFlags } from "../support/settled-shards.ts";
import { shardedServers } from "../support/sharded-server.ts";
import { untilEqual } from "../support/until.ts";

const keys = Array.from({ length: 100 }, (_, n) => `key:${n}`);
const POINTS = 1_000;

async function countPoints(url: (path: string) => string): Promise<unknown> {
  const answer = await fetch(url("/query?db=db&stale=true&q=SELECT+count(v)+FROM+m"));
  return Number(/,(\d+)\]\]/.exec(await answer.text())?.[1]);
}

/** Waits for a node's replicas to catch up, then reads them while no leader is reachable. */
async function checkOldReads(node: NodeProcess, nats: NatsCluster): Promise<void> {
  const redis = new Redis(node.ports.resp, "127.0.0.1", { commandTimeout: 30_000 });
  const read = () => Promise.all(keys.map((key) => redis.get(key)));
  try {
    await redis.readonly();
    await checkData(node);
    await untilEqual(read, keys);
    for (const name of nats.serverNames) nats.signal(name, "SIGSTOP");
    assert.deepEqual(await read(), keys);
    assert.equal(await countPoints((path) => node.url(path)), POINTS);
    const body = new URLSearchParams({ query: "sum(m_v)", time: "1" });
    const promql = await fetch(node.url("/prometheus/db/api/v1/query?stale=true"), {
      method: "POST",
      body,
    });
    assert.match(await promql.text(), /"value":\[1,"20"\]/);
  } finally {
    for (const name of nats.serverNames) nats.signal(name, "SIGCONT");
    redis.disconnect();
  }
}

/** Checks the data of all shards through one node. Stale reads must catch up eventually. */
async function checkData(node: NodeProcess): Promise<void> {
  const redis = new Redis(node.ports.resp, "127.0.0.1").on("error", () => {});
  try {
    await redis.readonly();
    assert.deepEqual(await redis.mget(keys), keys);
  } finally {
    redis.disconnect();
  }
  await untilEqual(() => countPoints((path) => node.url(path)), POINTS);
}

test("shards are distributed over the nodes, handed over, and survive the loss of a node", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const flags = [...twoShardFlags, ...failoverFlags];
  const cluster = await ServerCluster.start(await NatsCluster.start(program), { flags });
  t.after(() => cluster.close());
  const named = (name = ""): NodeProcess => must(cluster.nodes.find((node) => node.name === name));
  const first = named("n1");
  const { shards } = await waitForStableShards(first, 2);
  assert.notEqual(shards[0]?.leader, shards[1]?.leader);
  const { brokers } = await fetchClusterStatus(first.url(""));
  const streams = ["0", "0-lease", "1", "1-lease"].map((name) => `cronosdb-log-${name} 3`);
  const copies = brokers.streams?.map(({ stream, replicas }) => `${stream} ${replicas?.length}`);
  assert.deepEqual(copies, streams);

  const client = new Redis.Cluster([{ host: "127.0.0.1", port: first.ports.resp }], {
    slotsRefreshTimeout: longTimeoutOptions.timeoutMs,
  });
  t.after(() => client.disconnect());
  await Promise.all(keys.map((key) => client.set(key, key)));
  assert.equal(client.nodes("master").length, 2);
  client.disconnect();
  const created = await fetch(first.url("/query?q=CREATE+DATABASE+db"), { method: "POST" });
  assert.equal(created.status, 200);
  const body = Array.from({ length: POINTS }, (_, n) => `m,host=h${n % 20} v=1 ${n}`).join("\n");
  assert.equal((await fetch(first.url("/write?db=db"), { method: "POST", body })).status, 204);
  for (const node of cluster.nodes) {
    await (node.name === shards[0]?.leader ? checkData(node) : checkOldReads(node, cluster.nats));
  }

  const verified = await runCommand(["cluster", "verify", first.url("")]);
  assert.match(verified.stdout, /^All nodes have the same \d+ rows/, verified.stderr);

  const { folder, start, connect } = shardedServers(t);
  const backup = await runCommand(["backup", first.url(""), join(folder, "backup")]);
  assert.equal(backup.code, 0, backup.stderr);
  const drained = named(shards[1]?.leader);
  const drain = await runCommand(["cluster", "drain", "--node", drained.name, first.url("")]);
  assert.match(drain.stdout, new RegExp(`^Drained: ${drained.name}$`, "m"), drain.stderr);
  const lost = named((await waitForStableShards(first, 2)).shards[1]?.leader);
  assert.notEqual(lost, drained);
  await lost.stop("SIGKILL");
  await waitForStableShards(drained, 1);
  await checkData(drained);
  assert.equal((await drained.stop()).code, 0);
  await cluster.close();

  const restored = join(folder, "restored");
  assert.equal((await runCommand(["restore", join(folder, "backup"), restored])).code, 0);
  const alone = await start([], restored);
  assert.equal(await (await connect(alone))("MGET", ...keys), String(keys));
  assert.equal(await countPoints((path) => alone.url(path)), POINTS);
});
