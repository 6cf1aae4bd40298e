/** Tests workers that call EVENT.TAKE in a loop, using standard Redis clients on a real server. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { Redis } from "ioredis";
import { createInterface } from "node:readline";
import { createClient } from "redis";
import { ServerProcess } from "../support/server-process.ts";
import { untilEqual } from "../support/until.ts";

/** A reply item of EVENT.TAKE: the delivery id, the attempt and the event. */
type Taken = readonly [string, number, unknown];

const take = ["EVENT.TAKE", "t", "GROUP", "g", "COUNT"] as const;

async function serve(t: TestContext, flags: readonly string[] = []): Promise<number> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-take-"));
  const server = await ServerProcess.start(directory, flags);
  t.after(async () => {
    await server.stop();
    await rm(directory, { recursive: true });
  });
  return Number(server.ready.resp?.split(":").at(-1));
}

function connect(t: TestContext, port: number): Redis {
  const redis = new Redis(port, "127.0.0.1");
  redis.on("error", () => {});
  t.after(() => redis.disconnect());
  return redis;
}

async function publish(redis: Redis, count: number): Promise<void> {
  const pipeline = redis.pipeline();
  for (let k = 0; k < count; k++) pipeline.call("EVENT.PUBLISH", "t", `e${k}`, "IN", "0", "x");
  await pipeline.exec();
}

test("ioredis: two workers share the events of a group, each of them done once", async (t) => {
  const port = await serve(t);
  const redis = connect(t, port);
  await publish(redis, 400);
  let left = 400;
  const work = async (client: Redis): Promise<number> => {
    let count = 0;
    while (left > 0) {
      const events = (await client.call(...take, "10", "BLOCK", "50")) as Taken[] | null;
      for (const [delivery] of events ?? []) {
        const done = await client.multi().incr("done").call("EVENT.ACK", delivery).exec();
        assert.deepEqual(done?.at(-1), [null, 1]);
        count++;
        left--;
      }
    }
    return count;
  };
  const clients = [connect(t, port), connect(t, port)];
  await Promise.all(clients.map((client) => client.ping()));
  const counts = await Promise.all(clients.map(work));
  assert.equal(await redis.call(...take, "10"), null);
  assert.equal(await redis.get("done"), "400");
  assert.ok(Math.min(...counts) > 100, `They did ${counts.join(" and ")}`);
});

for (const version of [2, 3] as const) {
  test(`node-redis takes and acknowledges events in RESP${version}`, async (t) => {
    const url = `redis://127.0.0.1:${await serve(t)}`;
    const client = await createClient({ url, RESP: version }).connect();
    const pool = await client.duplicate().connect();
    try {
      const waiting = client.sendCommand([...take, "1", "BLOCK", "0"]) as Promise<unknown>;
      await pool.sendCommand(["EVENT.PUBLISH", "t", "a", "IN", "50", "hello"]);
      const [[delivery, attempt, event]] = (await waiting) as [Taken];
      assert.equal(attempt, 1);
      assert.match(JSON.stringify(event), /"id"[:,]"a".*"payload"[:,]"hello"/);
      const done = pool.multi().incr("done").addCommand(["EVENT.ACK", delivery]);
      assert.deepEqual(await done.exec(), [1, 1]);
      assert.equal(await client.sendCommand(["EVENT.TAKE", "t", "GROUP", "g"]), null);
    } finally {
      pool.destroy();
      client.destroy();
    }
  });
}

/** A worker that keeps taking events and never acknowledges them. */
const silentWorker = `
  import { Redis } from "ioredis";
  const redis = new Redis(Number(process.argv[1]), "127.0.0.1");
  for (;;) {
    const taken = await redis.call("EVENT.TAKE", "t", "GROUP", "g", "BLOCK", "0");
    console.log(taken[0][0]);
  }`;

test("the events of a killed worker stay leased until their ack timeout", async (t) => {
  const port = await serve(t, ["--ack-timeout", "1h", "--retry-backoff", "10ms"]);
  const redis = connect(t, port);
  const args = ["--input-type=module", "-e", silentWorker, String(port)];
  const worker = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
  t.after(() => worker.kill("SIGKILL"));
  await publish(redis, 1);
  const [held] = (await once(createInterface(worker.stdout), "line")) as [string];
  const blocked = async () => /blocked_clients:(\d+)/.exec(await redis.info("clients"))?.[1];
  // The worker is blocked waiting for the next event when it is killed.
  await untilEqual(blocked, "1");
  worker.kill("SIGKILL");
  await untilEqual(blocked, "0");
  await redis.call("EVENT.PUBLISH", "t", "next", "IN", "0", "x");
  const [[next, attempt]] = (await redis.call(...take, "1", "BLOCK", "0")) as [Taken];
  assert.equal(attempt, 1);
  assert.equal(await redis.call("EVENT.ACK", next), 1);
  // The delivery is still open. Shorten its timeout only now, so the steps above cannot race it.
  const shortenedAt = Date.now();
  assert.equal(await redis.call("EVENT.EXTEND", held, "300"), 300);
  const [[again, second]] = (await redis.call(...take, "1", "BLOCK", "0")) as [Taken];
  assert.equal(second, 2);
  assert.ok(Date.now() - shortenedAt >= 300);
  assert.equal(await redis.call("EVENT.ACK", again), 1);
});
