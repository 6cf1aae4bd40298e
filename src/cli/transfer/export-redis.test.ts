import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { startRedisServer } from "../../../test/support/redis-server.ts";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { exportRedis } from "./export-redis.ts";
import { importRedis } from "./import-redis.ts";
import { openCronosRespClient, openRedis } from "./redis-connections.ts";
import type { PipelinedRespClient } from "./pipelined-resp-client.ts";

const dayMs = 86_400_000;
const binary = Buffer.from([0, 255, 13, 10]);
/** These sizes are at the boundaries of the RDB length encodings. */
const lengths = [0, 63, 64, 16_383, 16_384, 300_000];

async function contentOf(link: PipelinedRespClient): Promise<unknown> {
  const texts = await link.request(["MGET", binary, "brief", ...lengths.map((size) => `s${size}`)]);
  const hash = ((await link.request(["HGETALL", "large"])) as readonly Buffer[]).map(String);
  const fields = hash.flatMap((name, at) => (at % 2 === 0 ? `${name}=${hash[at + 1]}` : []));
  const left = await link.run(["brief", "small", "large"].map((key) => ["PTTL", key]));
  const days = left.map((ms) => Math.round(Number(ms) / dayMs) || 0);
  const others = await link.run([["HGETALL", "small"], ["DBSIZE"]]);
  link.close();
  return { texts, fields: fields.toSorted(), days, others };
}

test("exportRedis() writes to a server, and a dump that Redis and an import can load", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-rdb-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const { resp } = await startInProcessServer(t);
  const own = (namespace: string) =>
    openCronosRespClient({ resp, namespace }, { createsNamespace: true });
  const link = await own("shop");
  await link.run([
    ["SET", binary, binary],
    ["SET", "brief", 17, "PX", 3 * dayMs],
    ...lengths.map((size) => ["SET", `s${size}`, "x".repeat(size)]),
    ["HSET", "small", "", binary],
    ["PEXPIRE", "small", 5 * dayMs],
    ["HSET", "large", ...Array.from({ length: 2_500 }, (_, at) => [`f${at}`, at]).flat()],
    ["ZSET", "of an ordered map", 1],
  ]);
  const expected = await contentOf(link);
  const run = (target: string, db = "0") => {
    return runAndSummarize((tally) => exportRedis(target, { resp, namespace: "shop", db }, tally));
  };
  const dump = join(folder, "dump.rdb");
  assert.equal(await run(dump, "2"), "10 items written\n");
  await runAndSummarize((tally) => importRedis(dump, { resp, namespace: "back", db: "2" }, tally));
  assert.deepEqual(await contentOf(await own("back")), expected);
  const missing = runAndSummarize((tally) => exportRedis(dump, { resp, namespace: "none" }, tally));
  await assert.rejects(missing, /answers .*none/);

  const port = await startRedisServer(t, folder);
  if (port === undefined) return;
  const url = `redis://127.0.0.1:${port}`;
  assert.deepEqual(await contentOf(await openRedis(`${url}/2`)), expected);
  for (const _ of [1, 2]) assert.equal(await run(url), "10 items written\n");
  assert.deepEqual(await contentOf(await openRedis(url)), expected);
});
