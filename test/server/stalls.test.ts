/** A server names the request that has held its thread, also if it had waited for I/O before. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { Redis } from "ioredis";
import { MongoClient } from "mongodb";
import { must } from "../../src/base/assert.ts";
import { connect } from "../../src/index.ts";
import type { Stall } from "../../src/ports/stall-detector.ts";
import { ServerProcess } from "../support/server-process.ts";
import { until } from "../support/until.ts";

const program = fileURLToPath(new URL("../support/slow-step-server.js", import.meta.url));

test("a long step after I/O is logged with its operation and client, on each protocol", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-stalls-"));
  const marker = join(folder, "marker");
  const server = await ServerProcess.start(join(folder, "data"), ["--mongo-addr", ":0"], {
    program,
    environment: { SLOW_STEP_MARKER: marker },
  });
  const redis = new Redis(server.respPort, "127.0.0.1");
  const blocked = redis.duplicate();
  const mongo = await MongoClient.connect(`mongodb://${server.ready.mongo}/shop`);
  const db = await connect(must(server.ready.grpc));
  const close = async () => {
    for (const each of [redis, blocked]) each.disconnect();
    await Promise.all([mongo.close(), db.close()]);
    return server.stop();
  };
  t.after(() => close().then(() => rmSync(folder, { recursive: true })));
  const query = (q: string) =>
    fetch(server.url(`/query?${new URLSearchParams({ db: "m", q })}`), { method: "POST" });
  await query("CREATE DATABASE m");
  await db.series("m").write("cpu value=1");
  void blocked.blpop("empty", 0).catch(() => {});
  await until(async () => (await redis.info("clients")).includes("blocked_clients:1"));

  for (const request of [
    () => redis.hset("h", "f", 1),
    () => mongo.db().collection("c").insertOne({}),
    () => db.keys.set("k", 1),
    () => query("DROP MEASUREMENT cpu"),
  ]) {
    writeFileSync(marker, "");
    await request();
  }

  const stalls = (await close()).stderr
    .split("\n")
    .filter((line) => line.includes("due events had to wait"))
    .map((line) => JSON.parse(line) as Stall)
    .filter(({ ms }) => ms >= 250);
  // On a busy machine, other work may be in progress or stall too.
  const causes = stalls
    .flatMap((stall) => [stall, ...(stall.alternatives ?? [])])
    .map(({ operation, client }) => `${operation} of ${client}`)
    .join("\n");
  assert.match(causes, /^hset of default at 127\.0\.0\.1:\d+ \(resp\)$/m);
  assert.match(causes, /^insert of .* \(mongo\)$/m);
  assert.match(causes, /^keys\.set of .* \(grpc\)$/m);
  assert.match(causes, /^POST:\/query \(drop measurement\) of .* \(http\)$/m);
  assert.deepEqual(
    stalls.filter(({ operation, alternatives }) => operation === "blpop" && alternatives),
    [],
  );
});
