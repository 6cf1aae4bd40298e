import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { connect, defineJob, open } from "../../src/index.ts";
import type { Database } from "../../src/index.ts";
import { longLeaseFlags } from "../support/cluster-deadlines.ts";
import { moveToShard } from "../support/move-to-shard.ts";
import { openNatsAccount } from "../support/nats-account.ts";
import { requireServer } from "../support/real-server.ts";
import { ServerCluster } from "../support/server-cluster.ts";
import { runCommand } from "../support/server-process.ts";
import { shardedServers } from "../support/sharded-server.ts";
import { jobScenarios } from "./jobs-contract.ts";
import { keyOrderScenario } from "./key-order-contract.ts";
import { checkJobsOverHttp } from "./jobs-over-http.ts";

/** `interrupt` stops the server, and then restarts it or fails over to another. */
async function runAll(t: TestContext, db: Database, interrupt?: () => Promise<unknown>) {
  try {
    for (const [name, run] of Object.entries(jobScenarios)) await t.test(name, () => run(db));
    const finishKeyOrder = await keyOrderScenario(db);
    const job = defineJob<void, string>("patient");
    const result = (await db.jobs.add(job, undefined)).result();
    await interrupt?.();
    db.jobs.work(job, {}, () => "still here");
    assert.equal(await result, "still here");
    await t.test("keys stay ordered, blocked and postponed", finishKeyOrder);
    const unanswered = (await db.jobs.add(defineJob("unanswered"), undefined)).result();
    await Promise.all([assert.rejects(unanswered, { code: "CLOSED" }), db.close()]);
  } finally {
    await db.close({ timeoutMs: 0 });
  }
}

test("jobs and workflows after open()", async (t) => {
  await runAll(t, await open(shardedServers(t).dataDir));
});

test("jobs and workflows over connect(), and through kill -9", async (t) => {
  const servers = shardedServers(t);
  const server = await servers.start();
  const address = String(server.ready.grpc);
  await runAll(t, await connect(address), async () => {
    await server.stop("SIGKILL");
    await servers.start(["--grpc-addr", address]);
  });
});

test("jobs and workflows with several processes", async (t) => {
  const server = await shardedServers(t).start(["--processes", "2"]);
  const db = await connect(String(server.ready.grpc));
  const topics = [
    "export",
    "observed",
    "uncharged",
    "reindex",
    "usage",
    "ordered",
    "workflow.sum",
    "http",
  ];
  for (const topic of topics) {
    await db.events.configureTopic(topic, {});
    const move = ["cluster", "move", "--shard", "1", "--topic", topic];
    const { code, stderr } = await runCommand([...move, server.url("")]);
    assert.equal(code, 0, stderr);
  }
  // The parents of these runs stay on shard 0.
  await db.events.configureTopic("workflow.square", {});
  await moveToShard(server, 1, [{ topic: "workflow.square" }]);
  await t.test("over HTTP", () => checkJobsOverHttp(db, server.url("")));
  await runAll(t, db);
});

test("jobs and workflows in a cluster, and across a failover", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const cluster = await ServerCluster.start(await openNatsAccount(program), {
    flags: longLeaseFlags,
  });
  t.after(() => cluster.close());
  const leader = await cluster.settled();
  const db = await connect(cluster.nodes.map(({ ready }) => ready.grpc));
  const [follower = assert.fail()] = cluster.followers(leader);
  await t.test("over HTTP, at a follower", () => checkJobsOverHttp(db, follower.url("")));
  await runAll(t, db, () => leader.stop("SIGTERM"));
});
