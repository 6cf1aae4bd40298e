/** Tests operating a cluster whose nodes do not store all shards. */
import assert from "node:assert/strict";
import { cpSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Redis } from "ioredis";
import { must } from "../../src/base/assert.ts";
import { longLeaseFlags } from "../support/cluster-deadlines.ts";
import { NatsCluster } from "../support/nats-cluster.ts";
import { NodeProcess } from "../support/node-process.ts";
import { requireServer } from "../support/real-server.ts";
import { ServerCluster } from "../support/server-cluster.ts";
import { runCommand } from "../support/server-process.ts";
import type { ServerProcess } from "../support/server-process.ts";
import {
  waitForStableReplicas,
  waitForStableShards,
  twoShardFlags,
} from "../support/settled-shards.ts";
import { shardedServers } from "../support/sharded-server.ts";
import { untilEqual } from "../support/until.ts";

const keys = Array.from({ length: 100 }, (_, n) => `key:${n}`);
const POINTS = 200;
const flags = [...twoShardFlags, ...longLeaseFlags];

async function run(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runCommand(args);
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

async function fill(node: NodeProcess): Promise<void> {
  const redis = new Redis(node.ports.resp, "127.0.0.1");
  await redis.call("BUCKET.INSERT", "b", "DOCS", ...keys.map((_id) => JSON.stringify({ _id })));
  await redis.call("BUCKET.DIVIDE", "b");
  await redis.call("BUCKET.INSERT", "whole", "DOCS", "{}", "{}");
  await run("cluster", "move", "--shard", "1", "--bucket", "whole", node.url(""));
  await redis.mset(keys.flatMap((key) => [key, key])).finally(() => redis.disconnect());
  await fetch(node.url("/query?q=CREATE+DATABASE+db"), { method: "POST" });
  const body = Array.from({ length: POINTS }, (_, n) => `m,host=h${n % 20} v=1 ${n}`).join("\n");
  assert.equal((await fetch(node.url("/write?db=db"), { method: "POST", body })).status, 204);
}

/** Checks the data with stale reads, which leaders must serve for shards that the node lacks. */
async function checkData(node: NodeProcess): Promise<void> {
  const redis = new Redis(node.ports.resp, "127.0.0.1");
  await redis.readonly();
  const reads = keys.map((key) => redis.get(key));
  const counts = ["b", "whole"].map((bucket) => redis.call("BUCKET.COUNT", bucket));
  const values = Promise.all([...reads, ...counts]);
  assert.deepEqual(await values.finally(() => redis.disconnect()), [...keys, keys.length, 2]);
  const answer = await fetch(node.url("/query?db=db&stale=true&q=SELECT+count(v)+FROM+m"));
  assert.match(await answer.text(), new RegExp(`,${POINTS}]]`));
  for (const path of ["/health/ready", "/metrics", "/api/v1/topics?stale=true"]) {
    assert.equal((await fetch(node.url(path))).status, 200, path);
  }
}

async function checkRefusals({ directory }: NodeProcess, folder: string): Promise<void> {
  const refusals = [
    [["serve", "--detach", "--data-dir", directory], /has no copy of shard 1/],
    [["repair", "--yes", directory], /does not store all shards.*shards\/1 \(n\d, n\d\)/],
    [["backup", directory, join(folder, "no.backup")], /lacks shards/],
    [["backup", directory, join(folder, "no")], /lacks shards/],
  ] as const;
  for (const [args, text] of refusals) assert.match((await runCommand(args)).stderr, text);
}

test("a node without a shard serves, verifies and backs up all data", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const optionsOf = async (name: string) => ({ flags: [`--zone=${name === "n1" ? "a" : "b"}`] });
  const cluster = await ServerCluster.start(await NatsCluster.start(program), { flags, optionsOf });
  t.after(() => cluster.close());
  const { folder, start, connect } = shardedServers(t);
  const checkAlone = async (server: ServerProcess, shards = 2): Promise<void> => {
    const ask = await connect(server);
    await untilEqual(async () => (await ask("BUCKET.LOCATE", "b")).match(/:\d+/g)?.length, shards);
    const counts = [await ask("BUCKET.COUNT", "b"), await ask("BUCKET.COUNT", "whole")];
    assert.deepEqual([await ask("MGET", ...keys), ...counts], [String(keys), "100", "2"]);
    await server.stop();
  };
  const n1 = must(cluster.nodes[0]);
  const n2 = must(cluster.nodes[1]);
  const n3 = must(cluster.nodes[2]);
  await waitForStableShards(n1, 2);
  await fill(n1);
  const shown = await run("cluster", "replicas", "--count", "2", n1.url(""));
  assert.match(shown, /^Replicas: 2\nZones: n1 a, n2 b, n3 b$/m);
  await waitForStableReplicas([n1, n3]);
  await run("cluster", "drain", "--node", "n3", n1.url(""));
  await waitForStableReplicas([n1, n2]);
  await untilEqual(() => readdirSync(join(n3.directory, "shards")), []);
  for (const node of cluster.nodes) await checkData(node);
  assert.match(await run("cluster", "verify", n3.url("")), /^All nodes have the same \d+ rows/);
  const backups = [join(folder, "full.backup"), join(folder, "later.backup")] as const;
  await run("backup", n3.url(""), backups[0]);
  await run("backup", n3.url(""), backups[1], "--since", backups[0]);

  for (const node of [n3, n2, n1]) assert.equal((await node.stop()).code, 0, node.log);
  assert.doesNotMatch(n3.log, /different points in time|Restarting it/);
  assert.equal(n3.log.match(/has moved to other nodes/g)?.length, 1, "It was started again");
  await checkRefusals(n3, folder);
  cpSync(join(n1.directory, "shards/1"), join(n3.directory, "shards/1"), { recursive: true });
  const servers = cluster.nats.addresses;
  const alone = await start(["--detach", `--cluster=${servers.join(",")}`], n3.directory);
  await checkAlone(alone);
  for (const count of ["1", "3"]) {
    await run("restore", ...backups, join(folder, count));
    await checkAlone(await start(["--processes", count], join(folder, count)), Number(count));
  }

  await run("restore", ...backups, join(cluster.directory, "m1"));
  const restored: NodeProcess[] = [];
  try {
    for (const name of ["m1", "m2"]) {
      const place = { name, servers, directory: join(cluster.directory, name) };
      restored.push(await NodeProcess.plan({ ...place, flags: [...flags, "--cluster-name=new"] }));
      await restored.at(-1)?.start();
    }
    await waitForStableReplicas(restored);
    await checkData(must(restored[1]));
  } finally {
    await Promise.all(restored.map((node) => node.stop("SIGKILL")));
  }
});
