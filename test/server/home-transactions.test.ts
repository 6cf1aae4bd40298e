/** Tests the transactions of connect() for a tenant whose home is not the meta shard. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { connect, defineJob } from "../../src/index.ts";
import type { CronosError } from "../../src/index.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { awaitWithTimeout } from "../../src/ports/sleep.ts";
import { shardedServers } from "../support/sharded-server.ts";
import { until } from "../support/until.ts";

const ship = defineJob<number>("ship");

test("a tenant's transactions run at its home, unless they need the meta shard", async (t) => {
  const server = await shardedServers(t).start(["--processes", "2"]);
  await server.logged("All keys are on their shards", "ever");
  const db = await connect(must(server.ready.grpc));
  t.after(() => db.close());
  // The two namespaces get different homes, and the first one gets shard 0.
  for (const name of ["first", "acme"]) await db.namespaces.create(name);
  const tenant = db.namespace("acme");
  const limit = async (pendingEvents: number): Promise<void> => {
    const url = `http://${server.ready.http}/api/v1/limits/namespaces/acme`;
    const headers = { "content-type": "application/json" };
    const body = JSON.stringify({ pendingEvents });
    assert.ok((await fetch(url, { method: "PUT", headers, body })).ok);
  };
  await limit(1_000_000);
  let count = 0;
  const order = (_id = count++) =>
    tenant.transact(async (tx) => {
      await tx.bucket("orders").insert({ _id });
      await tx.jobs.add(ship, _id, { in: 3_600_000 });
    });
  const meta = must(server.shards[0]?.pid);
  await until(async () => {
    for (let n = 0; n < 30; n++) await order();
    process.kill(meta, "SIGSTOP");
    const atomic = tenant.atomic((tx) => [tx.bucket("orders").insert({ _id: count++ })]);
    const both = Promise.all([order(), atomic]);
    const early = awaitWithTimeout(new RealClock(), 1000, both);
    await early.finally(() => process.kill(meta, "SIGCONT"));
    await both;
    return (await early) !== undefined;
  });

  // Transactions that wait for a frozen shard do not hold up those of this tenant.
  process.kill(meta, "SIGSTOP");
  const waiting = Array.from({ length: 70 }, () => db.atomic((tx) => [tx.bucket("b").count()]));
  await order().finally(() => process.kill(meta, "SIGCONT"));
  await Promise.all(waiting);

  await db.series("metrics").query("CREATE DATABASE metrics");
  await tenant.transact(async (tx) => {
    await tx.bucket("orders").insert({ _id: "with a point" });
    // The transaction must be repeated on the meta shard even if its function ignores the refusal.
    await Promise.allSettled([tx.series("metrics").write("orders n=1 1")]);
  });
  await tenant.atomic(
    (tx) => [tx.bucket("orders").insert({}), tx.series("metrics").write("orders n=2 2")],
    { tries: 1 },
  );
  const sum = await db.series("metrics").query("SELECT sum(n) + 40 FROM orders");
  assert.match(JSON.stringify(sum), /\b43\b/);

  // The attempt on the meta shard stays in the namespace that the attempt at the home has used.
  await db.namespaces.create("other");
  let attempts = 0;
  const repeated = tenant.transact(async (tx) => {
    await tx.bucket("orders").count();
    await tx.keys("other").set("k", 1);
    if (++attempts === 1) {
      await db.namespaces.move("other", "former");
      await db.namespaces.create("other");
    }
    await tx.series("metrics").write("orders n=3 3");
  });
  await assert.rejects(repeated, { code: "NOT_FOUND" });
  assert.equal(await db.namespace("other").keys.get("k"), undefined);

  await limit(1);
  await assert.rejects(order(-1), { code: "LIMIT_EXCEEDED" });
  assert.equal(await tenant.bucket("orders").count(), count + 2);
});

test("a conflict that hides the refusal of a replaced namespace does not free its name", async (t) => {
  const server = await shardedServers(t).start(["--processes", "3"]);
  await server.logged("All keys are on their shards", "ever");
  const db = await connect(must(server.ready.grpc));
  t.after(() => db.close());
  for (const name of ["a", "b", "c"]) {
    await db.namespaces.create(name);
    let attempts = 0;
    const done = db.transact(async (tx) => {
      await tx.keys().get("hot");
      await tx.keys(name).get("owner");
      if (++attempts === 1) {
        await db.keys.set("hot", name);
        await db.namespaces.move(name, `former-${name}`);
        await db.namespaces.create(name);
      }
      await tx.bucket("invoices", name).insert({});
    });
    await assert.rejects(done, { code: "NOT_FOUND" });
    assert.equal(await db.namespace(name).bucket("invoices").count(), 0);
  }
});

test("a retry after a restart of the server stays in the namespaces that it has used", async (t) => {
  const servers = shardedServers(t);
  const flags = ["--processes", "2"];
  const server = await servers.start(flags);
  await server.logged("All keys are on their shards", "ever");
  const address = must(server.ready.grpc);
  const db = await connect(address);
  t.after(() => db.close());
  const names = ["replaced", "listed", "kept"];
  let waiting = 0;
  let isRestarted = false;
  const outcomes = [];
  for (const name of names) {
    await db.namespaces.create(name);
    // A long list is encoded in its own way.
    const count = name === "listed" ? 300 : 1;
    await db.namespace(name).keys.list.push("l", ...Array.from({ length: count }, String));
    const done = db.namespace(name).transact(async (tx) => {
      await tx.keys().list.range("l");
      waiting++;
      await until(() => isRestarted);
      await tx.bucket("invoices").insert({});
    });
    outcomes.push(
      done.then(
        () => "stored",
        (error: CronosError) => error.code,
      ),
    );
  }
  await until(() => waiting === names.length);
  for (const name of ["replaced", "listed"]) {
    await db.namespaces.move(name, `former-${name}`);
    await db.namespaces.create(name);
  }
  await server.stop("SIGKILL");
  await servers.start([...flags, "--grpc-addr", address]);
  isRestarted = true;
  assert.deepEqual(await Promise.all(outcomes), ["NOT_FOUND", "NOT_FOUND", "stored"]);
  // The next transaction uses the name in its new meaning.
  await db.namespace("replaced").transact((tx) => tx.bucket("invoices").insert({}));
  const counts = names.map((name) => db.namespace(name).bucket("invoices").count());
  assert.deepEqual(await Promise.all(counts), [1, 0, 1]);
});
