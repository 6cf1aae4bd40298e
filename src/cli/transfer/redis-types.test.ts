/** Tests imports and exports of all key types against a real Redis server. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { startRedisServer } from "../../../test/support/redis-server.ts";
import { readAllTypes, writeAllTypes } from "../../../test/support/redis-types.ts";
import { interruptAndResume, runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { exportRedis } from "./export-redis.ts";
import { importRedis } from "./import-redis.ts";
import { openRedis } from "./redis-connections.ts";
import type { PipelinedRespClient } from "./pipelined-resp-client.ts";

function newFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-types-"));
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

async function linkTo(t: TestContext, url: string): Promise<PipelinedRespClient> {
  const link = await openRedis(url);
  t.after(() => link.close());
  return link;
}

async function inBoth(link: PipelinedRespClient, run: typeof writeAllTypes | typeof readAllTypes) {
  const results: unknown[] = [];
  for (const [database, size] of [
    [3, 5],
    [0, 1_100],
  ] as const) {
    await link.request(["SELECT", database]);
    results.push(await run(link, size));
  }
  return results;
}

test("all types and databases move between Redis and CronosDB, live and as dumps", async (t) => {
  const folder = newFolder(t);
  const second = newFolder(t);
  const port = await startRedisServer(t, folder);
  if (port === undefined) return;
  const url = `redis://127.0.0.1:${port}`;
  const dump = join(folder, "dump.rdb");
  const { resp } = await startInProcessServer(t, { "command-max-items": "1000" });
  const redis = await linkTo(t, url);
  const own = await linkTo(t, `redis://${resp}`);
  await inBoth(redis, writeAllTypes);
  const expected = await inBoth(redis, readAllTypes);
  await redis.request(["SAVE"]);
  for (const source of [url, dump]) {
    await own.request(["FLUSHALL"]);
    await interruptAndResume((tally) => importRedis(source, { resp }, tally), 3);
    assert.deepEqual(await inBoth(own, readAllTypes), expected, source);
  }
  await redis.run([["FLUSHALL"], ["RPUSH", "list", "old"]]);
  for (const target of [url, join(second, "dump.rdb")]) {
    const summary = await runAndSummarize((tally) => exportRedis(target, { resp }, tally));
    assert.equal(summary, "18 items written\n");
  }
  const loaded = await startRedisServer(t, second, ["--sanitize-dump-payload", "yes"]);
  for (const link of [redis, await linkTo(t, `redis://127.0.0.1:${loaded}`)]) {
    assert.deepEqual(await inBoth(link, readAllTypes), expected);
  }

  await redis.run([
    ["SELECT", 3],
    ["XTRIM", "stream", "MINID", 4],
  ]);
  const given = { resp, namespace: "other..db7" };
  const summary = await runAndSummarize((tally) => importRedis(`${url}/3`, given, tally));
  assert.match(summary, /no longer has the entry: 2 pending ids\n.*--db 0\n9 items written\n$/);
  await own.run([
    ["NAMESPACE", "USE", "other"],
    ["SELECT", 7],
  ]);
  assert.equal(await own.request(["XLEN", "stream"]), 2);
});

test("an import that meets a rate limit writes each element once, in order", async (t) => {
  const { resp, http } = await startInProcessServer(t);
  const link = await linkTo(t, `redis://${resp}`);
  await writeAllTypes(link, 1_100);
  const expected = await readAllTypes(link);
  await link.request(["NAMESPACE", "CREATE", "slow"]);
  const limits = `${http}/api/v1/limits/namespaces/slow`;
  const body = JSON.stringify({ requestsPerSecond: 900 });
  await fetch(limits, { method: "PUT", headers: { "content-type": "application/json" }, body });
  const given = { resp, namespace: "slow" };
  const summary = await runAndSummarize((tally) => importRedis(`redis://${resp}`, given, tally));
  assert.equal(summary, "9 items written\n");
  assert.match(await (await fetch(`${http}/api/v1/limits`)).text(), /"refused":[1-9]/);
  await link.request(["NAMESPACE", "USE", "slow"]);
  assert.deepEqual(await readAllTypes(link), expected);
});

test("the summary mentions function libraries and a changed database number", async (t) => {
  const folder = newFolder(t);
  const port = await startRedisServer(t, folder);
  if (port === undefined) return;
  const url = `redis://127.0.0.1:${port}`;
  const { resp } = await startInProcessServer(t);
  const library = "#!lua name=one\nredis.register_function('f', function() end)";
  const load = ["FUNCTION", "LOAD", library];
  await (await linkTo(t, url)).run([load, ["SAVE"]]);
  await (await linkTo(t, `redis://${resp}`)).request(load);
  for (const place of [url, join(folder, "dump.rdb")]) {
    for (const [copy, from, to] of [
      [importRedis, 3, 0],
      [exportRedis, 0, 3],
    ] as const) {
      const summary = await runAndSummarize((tally) => copy(place, { resp, db: "3" }, tally));
      assert.match(summary, /Function libraries were not copied/);
      assert.match(summary, new RegExp(`Database ${from} goes into database ${to}; .*global..db3`));
    }
  }
});
