/** Tests the watches of connect() for a tenant whose home is not the meta shard. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { connect, open } from "../../src/index.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { awaitWithTimeout } from "../../src/ports/sleep.ts";
import { shardedServers } from "../support/sharded-server.ts";
import { until } from "../support/until.ts";

test("a watch continues while shard 0 is frozen, and open() accepts its tokens", async (t) => {
  const servers = shardedServers(t);
  const server = await servers.start(["--processes", "2", "--change-history", "home"]);
  await server.logged("All keys are on their shards", "ever");
  const db = await connect(must(server.ready.grpc));
  t.after(() => db.close());
  // The two namespaces get different homes, and the first one gets shard 0.
  for (const name of ["first", "acme"]) await db.namespaces.create(name);
  const orders = db.namespace("acme").bucket("orders");
  const changes = orders.watch();
  await changes.opened;
  const tokens: string[] = [];
  const order = async (): Promise<true> => {
    await orders.insert({ _id: tokens.length });
    const change = must((await changes.next()).value);
    assert.equal(change.id, tokens.length);
    tokens.push(change.token);
    return true;
  };
  const meta = must(server.shards[0]?.pid);
  await until(async () => {
    for (let n = 0; n < 30; n++) await order();
    process.kill(meta, "SIGSTOP");
    const ordered = order();
    const early = awaitWithTimeout(new RealClock(), 1000, ordered);
    await early.finally(() => process.kill(meta, "SIGCONT"));
    await ordered;
    return (await early) === true;
  });
  await db.close();
  await server.stop();

  const local = await open(servers.dataDir, { warn: () => {} });
  try {
    const bucket = local.namespace("acme").bucket("orders");
    await bucket.insert({ _id: tokens.length });
    for (const at of [0, tokens.length - 1]) {
      const resumed = bucket.watch({ after: must(tokens[at]) });
      assert.equal((await resumed.next()).value?.id, at + 1);
    }
    const other = local.namespace("acme").bucket("other");
    const first = other.watch();
    await first.opened;
    await other.insert({ _id: "new" });
    assert.equal((await first.next()).value?.id, "new");
  } finally {
    await local.close();
  }
});
