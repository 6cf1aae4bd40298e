/** Tests imports from real Redis servers, using their dumps and a Redis Cluster. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { createReadStream, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { freePort } from "../../../test/support/real-server.ts";
import { startRedisServer } from "../../../test/support/redis-server.ts";
import { interruptAndResume, runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { until } from "../../../test/support/until.ts";
import { flatParts } from "../../../test/support/value-parts.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { exportBullmq } from "./export-bullmq.ts";
import { exportRedis } from "./export-redis.ts";
import { importBullmq } from "./import-bullmq.ts";
import { importRedis } from "./import-redis.ts";
import { readRdb } from "./read-rdb.ts";
import { PipelinedRespClient } from "./pipelined-resp-client.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";

async function redis(t: TestContext, flags: readonly string[] = []) {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-redis-"));
  const port = await startRedisServer(t, folder, flags);
  t.after(() => rmSync(folder, { recursive: true }));
  if (port === undefined) return undefined;
  const link = await PipelinedRespClient.open({ host: "127.0.0.1", port });
  t.after(() => link.close());
  return { folder, port, link };
}

test("readRdb() reads a real dump at every boundary of lengths and integers", async (t) => {
  const server = await redis(t, ["--hash-max-ziplist-value", "100000"]);
  if (server === undefined) return;
  const lengths = [7, 21, 64, 128, 254, 264, 4096, 8192, 16_384, 65_536].flatMap((boundary) => {
    return Array.from({ length: 8 }, (_, less) => boundary - less);
  });
  const integers = [0n, 7n, 12n, 15n, 23n, 31n, 63n].flatMap((bits) => {
    return [2n ** bits - 1n, 2n ** bits, -(2n ** bits), -(2n ** bits) - 1n];
  });
  // Redis compresses the second text of each length, and cannot compress the first.
  const values = lengths
    .flatMap((outputLength) => {
      return [createHash("shake128", { outputLength }).digest(), Buffer.alloc(outputLength, "ab")];
    })
    .concat(integers.map((integer) => Buffer.from(String(integer))));
  const expected = new Map<string, unknown>();
  for (const [at, value] of values.entries()) {
    const fields = [Buffer.from("a"), value, Buffer.from("b"), value];
    await server.link.run([
      ["SET", `s${at}`, value],
      ["HSET", `h${at}`, ...fields],
    ]);
    expected.set(`s${at}`, [value]).set(`h${at}`, fields);
  }
  await server.link.run([["SADD", "intset", 1, 2 ** 40], ["SAVE"]]);
  const found = new Map<string, unknown>();
  const dump = createReadStream(join(server.folder, "dump.rdb"));
  for await (const key of readRdb(dump, { wanted: 0, onOther: () => {} })) {
    if ("parts" in key) found.set(String(key.key), flatParts(key.parts));
  }
  assert.deepEqual(
    found,
    expected.set(
      "intset",
      [1, 2 ** 40].map((n) => Buffer.from(`${n}`)),
    ),
  );
});

test("keys and queues move to and from all primaries of a Redis Cluster", async (t) => {
  const links: PipelinedRespClient[] = [];
  let url = "";
  for (const [from, to] of [
    [0, 5460],
    [5461, 10_922],
    [10_923, 16_383],
  ] as const) {
    const bus = String(await freePort());
    const node = await redis(t, ["--cluster-enabled", "yes", "--cluster-port", bus]);
    if (node === undefined) return;
    await node.link.request(["CLUSTER", "ADDSLOTSRANGE", from, to]);
    for (const link of links) await link.request(["CLUSTER", "MEET", "127.0.0.1", node.port, bus]);
    links.push(node.link);
    url = `redis://127.0.0.1:${node.port}`;
  }
  const { http: server, resp } = await startInProcessServer(t);
  const own = await PipelinedRespClient.open({
    host: "127.0.0.1",
    port: Number(resp.split(":")[1]),
  });
  await own.run(
    Array.from({ length: 2400 }, (_, at) => {
      return at < 9 ? ["XGROUP", "CREATE", `k${at}`, "g", 0, "MKSTREAM"] : ["SET", `k${at}`, at];
    }),
  );
  for (const link of links) {
    await until(async () =>
      /cluster_state:ok/.test(String(await link.request(["CLUSTER", "INFO"]))),
    );
  }
  const exported = await runAndSummarize((tally) => exportRedis(url, { resp }, tally));
  assert.equal(exported, "2400 items written\n");
  for (const link of links) assert.ok(Number(await link.request(["DBSIZE"])) > 700);
  await own.request(["FLUSHALL"]);
  const [, resumed] = await interruptAndResume((tally) => importRedis(url, { resp }, tally), 3);
  assert.ok(resumed < 1700, String(resumed));
  assert.equal(await own.request(["DBSIZE"]), 2400);
  own.close();

  // These names hash to slots on three different nodes.
  for (const topic of ["{a}", "{b}", "{c}"]) {
    const body = JSON.stringify({ events: [{ id: "job", payload: "{}" }] });
    const request = { headers: { "content-type": "application/json" }, body };
    await new TransferHttpClient({ server }).text(`/api/v1/topics/${topic}/events/batch`, request);
  }
  assert.match(
    await runAndSummarize((tally) => exportBullmq(url, { server }, tally)),
    /^3 items wr/,
  );
  const imported = await runAndSummarize((tally) => importBullmq(url, { server }, tally));
  assert.match(imported, /^0 items written, 3 skipped/m);
});
