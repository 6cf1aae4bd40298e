/** Clients that never retry or reconnect work through all nodes, while shards change leaders. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { Redis } from "ioredis";
import { MongoClient } from "mongodb";
import type { MongoClientOptions } from "mongodb";
import { requestShardAction } from "../../src/cli/cluster/remote-shards.ts";
import { SHARDS_MAX } from "../../src/cluster/slot-map.ts";
import { CertificateAuthority, writePemFiles } from "../support/certificates.ts";
import { failoverFlags } from "../support/cluster-deadlines.ts";
import { openNatsAccount } from "../support/nats-account.ts";
import type { NodeProcess } from "../support/node-process.ts";
import { requireServer } from "../support/real-server.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { ServerCluster } from "../support/server-cluster.ts";
import { waitForStableShards, twoShardFlags } from "../support/settled-shards.ts";

const auth = { username: "ann", password: "a long password" };
const PAUSE_MS = 30;

/** One client operation that checks its own result. `count` starts at 1. */
type Step = (count: number) => Promise<void>;

async function startCluster(t: TestContext, program: string, hasTls: boolean) {
  const authority = new CertificateAuthority();
  const { cert, key } = writePemFiles(t, authority.issue());
  const secure = hasTls ? [`--tls-cert=${cert}`, `--tls-key=${key}`] : [];
  const flags = [...twoShardFlags, ...failoverFlags, ...secure];
  const nats = await openNatsAccount(program);
  const cluster = await ServerCluster.start(nats, { flags, hasMongo: true });
  const closers: (() => unknown)[] = [];
  t.after(() => Promise.all(closers.map((close) => close())).finally(() => cluster.close()));
  const ca = authority.cert;
  const redisOf = ({ ports }: NodeProcess): Redis => {
    const options = { retryStrategy: () => null, ...(hasTls && { tls: { ca } }) };
    const redis = new Redis(ports.resp, "127.0.0.1", options).on("error", () => {});
    closers.push(() => redis.disconnect());
    return redis;
  };
  const mongoOf = (nodes: readonly NodeProcess[], options: MongoClientOptions = {}) => {
    const url = `mongodb://${nodes.map((node) => node.mongoAddress).join()}/?compressors=zlib`;
    const mongo = new MongoClient(url, { auth, ...(hasTls && { tls: true, ca }), ...options });
    closers.push(() => mongo.close());
    return mongo;
  };
  return { cluster, redisOf, mongoOf };
}

async function redisSteps(redis: Redis, name: string): Promise<Step> {
  await redis.auth(auth.username, auth.password);
  await redis.select(2);
  return async (count) => {
    const replies = [redis.incr(`{a}${name}`), redis.incr(`{b}${name}`), redis.acl("WHOAMI")];
    assert.deepEqual(await Promise.all(replies), [count, count, "ann"]);
  };
}

function mongoSteps(mongo: MongoClient, _id: number): Step {
  const items = mongo.db("shop").collection<{ _id: number; count: number }>("items");
  return async (count) => {
    await items.updateOne({ _id }, { $inc: { count: 1 } }, { upsert: true });
    assert.deepEqual(await items.findOne({ _id }), { _id, count });
    const { authInfo } = await mongo.db("admin").command({ connectionStatus: 1 });
    assert.equal(authInfo.authenticatedUsers[0]?.user, "ann");
  };
}

for (const hasTls of [false, true]) {
  test(`connections survive handovers ${hasTls ? "with" : "without"} TLS`, async (t) => {
    const program = requireServer(t, "nats-server");
    if (program === undefined) return;
    const { cluster, redisOf, mongoOf } = await startCluster(t, program, hasTls);
    const { nodes } = cluster;
    const first = await cluster.leader();
    const [second, third] = cluster.followers(first) as [NodeProcess, NodeProcess];
    const move = async (shard: number, { name: node }: NodeProcess): Promise<void> => {
      await requestShardAction(first.url(""), "move", { shard, node });
      const leader = async () => (await waitForStableShards(first, 2)).shards[shard]?.leader;
      await cluster.until(async () => (await leader()) === node);
    };
    await waitForStableShards(first, 2);
    await move(1, first);
    const rules = ["on", `>${auth.password}`, "~*", "+@all", "allnamespaces"];
    await redisOf(first).acl("SETUSER", "ann", ...rules);
    const admin = mongoOf(nodes).db("admin");
    await admin.command({ shardCollection: "shop.items", key: { _id: "hashed" } });
    await cluster.until(async () => {
      const hellos = await Promise.all([1, 2, 3, 4].map(() => admin.command({ hello: 1 })));
      assert.ok(hellos.every((each) => each["isWritablePrimary"] && each["hosts"].length === 3));
      return new Set(hellos.map((each) => each["connectionId"] % SHARDS_MAX)).size === 2;
    });

    const once = { retryWrites: false, retryReads: false };
    const steps: Step[] = [];
    const ofSet = mongoOf(nodes, once);
    for (const [at, node] of [first, ...nodes].entries()) {
      const direct = mongoOf([node], { ...once, directConnection: true });
      steps.push(await redisSteps(redisOf(node), String(at)));
      steps.push(mongoSteps(direct, at), mongoSteps(ofSet, 10 + at));
    }
    await Promise.all(steps.map((step) => step(1)));
    const run = { isOver: false };
    const working = Promise.all(
      steps.map(async (step) => {
        for (let count = 2; !run.isOver; await scenarioPause(PAUSE_MS)) await step(count++);
      }),
    );
    try {
      for (const [shard, node] of [
        [1, second],
        [0, third],
        [1, third],
        [0, first],
      ] as const) {
        await Promise.race([working, move(shard, node)]);
      }
    } finally {
      run.isOver = true;
    }
    await working;
    assert.doesNotMatch(nodes.map(({ log }) => log).join(""), /"level":[56]0|MaxListeners/);

    if (hasTls) return;
    await first.stop("SIGKILL");
    await cluster.leader(first);
    await mongoSteps(mongoOf([second, third]), 20)(1);
    await mongoSteps(mongoOf([third], { directConnection: true }), 20)(2);
  });
}
