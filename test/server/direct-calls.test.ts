/** Tests connect() with a multi-process server behind a proxy. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Redis } from "ioredis";
import { must } from "../../src/base/assert.ts";
import { connect } from "../../src/client/connect.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { awaitWithTimeout } from "../../src/ports/sleep.ts";
import { CertificateAuthority, writePemFiles } from "../support/certificates.ts";
import { moveToShard } from "../support/move-to-shard.ts";
import { prepareOwnerShardCalls } from "../support/owner-calls.ts";
import { shardedServers } from "../support/sharded-server.ts";
import { TcpRelay } from "../support/tcp-relay.ts";
import { until } from "../support/until.ts";

/** This key hashes to a slot of shard 1. */
const key = "{a}count";
const flags = ["--processes", "2", "--balancer", "new"];

test("calls and workers switch to their shard's process without reordering or duplicates", async (t) => {
  const server = await shardedServers(t).start(flags);
  await server.logged("All keys are on their shards", "ever");
  const proxy = await TcpRelay.to(t, must(server.ready.grpc));
  const db = await connect(proxy.address);
  t.after(() => db.close());
  // A client that has used the topic may already know its shard, and would have nothing to switch.
  const setup = await connect(must(server.ready.grpc));
  t.after(() => setup.close());
  await setup.bucket("done").insert({});
  await setup.events.configureTopic("jobs", { partitions: 1 });
  await moveToShard(server, 1, [{ bucket: "done" }, { topic: "jobs" }]);

  const seen = { subscriptions: 0 };
  proxy.cutWhen((passing) => {
    if (passing.includes("EventService/Subscribe")) seen.subscriptions++;
    return false;
  });
  const handled: string[] = [];
  db.events.work({ topic: "jobs" }, ({ id, attempt }) => void handled.push(`${id} ${attempt}`));
  let count = 0;
  const call = async (): Promise<void> => {
    const id = count++;
    const published = db.events.publish({ topic: "jobs", id: `${id}`, payload: "x" });
    const inserted = db.bucket("done").insert({ _id: id });
    const [{ offset }, sum] = await Promise.all([published, db.keys.increment(key), inserted]);
    assert.deepEqual([offset, Number(sum)], [id, id + 1]);
  };
  const round = async (): Promise<void> => {
    await Promise.all(Array.from({ length: 20 }, call));
    await until(() => handled.length >= count);
  };
  await until(() => round().then(() => seen.subscriptions > 1));

  // The first connection is with the meta shard, which now forwards nothing.
  await round();
  const [meta, owner] = server.shards.map(({ pid }) => pid);
  process.kill(must(meta), "SIGSTOP");
  await round().finally(() => process.kill(must(meta), "SIGCONT"));
  assert.deepEqual(
    handled,
    Array.from({ length: count }, (_, id) => `${id} 1`),
  );

  // If the owner's new process is unreachable, calls are forwarded instead.
  proxy.refuse();
  const ready = server.logged('"shard":1,"process"');
  process.kill(must(owner), "SIGKILL");
  await ready;
  await round();
  await until(() => handled.includes(`${count - 1} 1`));
  assert.equal(await db.bucket("done").count({}), count + 1);
});

test("with TLS and a password, calls on all kinds of data reach their owner", async (t) => {
  const authority = new CertificateAuthority();
  const password = "a-long-test-password";
  const files = writePemFiles(t, { ...authority.issue(), ca: authority.cert });
  const ca = authority.cert;
  const secured = ["--tls-cert", files.cert, "--tls-key", files.key, "--requirepass", password];
  const server = await shardedServers(t).start([...flags, ...secured]);
  await server.logged("All keys are on their shards", "ever");
  const local = (address: string | null): string => `localhost:${address?.split(":").at(-1)}`;
  const db = await connect(local(server.ready.grpc), { tls: { ca }, password });
  t.after(() => db.close());
  const redis = new Redis(`rediss://${local(server.ready.resp)}`, { tls: { ca }, password });
  const args = [`https://default:${password}@${local(server.ready.http)}`];
  const env = { NODE_EXTRA_CA_CERTS: files.ca };
  const call = await prepareOwnerShardCalls(db, { redis, args, env }).finally(() =>
    redis.disconnect(),
  );

  // A forwarded call would need the first connection, which is with the meta shard.
  const meta = must(server.shards[0]?.pid);
  await until(async () => {
    for (let n = 0; n < 10; n++) await call();
    process.kill(meta, "SIGSTOP");
    const done = call().then(() => true);
    const answered = awaitWithTimeout(new RealClock(), 1_000, done);
    await answered.finally(() => process.kill(meta, "SIGCONT"));
    return (await done) && answered;
  });
});
