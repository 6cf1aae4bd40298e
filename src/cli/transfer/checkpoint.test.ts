/** Checks that each kind of import resumes where it was interrupted and skips nothing. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { interruptAndResume, runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { exportRedis } from "./export-redis.ts";
import { importInflux } from "./import-influx.ts";
import { importRedis } from "./import-redis.ts";
import { importRows } from "./import-rows.ts";
import { openCronosRespClient } from "./redis-connections.ts";
import { runInfluxQuery } from "./series-schema.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

function fileOf(t: TestContext, count: number, lineOf: (at: number) => string): string {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-resume-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "input");
  writeFileSync(file, Array.from({ length: count }, (_, at) => `${lineOf(at)}\n`).join(""));
  return file;
}

async function countOf(server: string): Promise<unknown> {
  const [table] = await runInfluxQuery(
    new TransferHttpClient({ server }),
    "SELECT count(v) FROM m",
    "d",
  );
  return table?.values?.[0]?.[1];
}

test("resumed rows get the same ids as in an uninterrupted import", async (t) => {
  const { http: server } = await startInProcessServer(t);
  const file = fileOf(t, 1_200, (at) => `{"n": ${at}}`);
  const given = { server, bucket: "b" };
  const run = (tally: TransferProgressTracker) => importRows("ndjson", { file, given }, tally);
  assert.deepEqual(await interruptAndResume(run), [1_000, 201]);
  assert.match(await runAndSummarize(run), /^0 items written, 1200 skipped/);
});

test("an import of rows as points can be resumed", async (t) => {
  const { http: server } = await startInProcessServer(t);
  const file = fileOf(t, 20_101, (at) => (at === 0 ? "time,v" : `${1_700_000_000 + at},1`));
  const given = { server, series: "d.m" };
  const sent = await interruptAndResume((tally) => importRows("csv", { file, given }, tally));
  assert.deepEqual([...sent, await countOf(server)], [20_000, 100, 20_100]);
});

test("a line protocol import can be resumed, from a file and from a server", async (t) => {
  const source = await startInProcessServer(t);
  const target = await startInProcessServer(t);
  const text = "x".repeat(10_000);
  // With one point per hour, the copy reads one day, then 16 days, then the rest.
  const file = fileOf(t, 500, (at) => `m v=1,s="${text}" ${at}`);
  const given = { server: source.http, db: "d", precision: "h" };
  const [first, rest] = await interruptAndResume((tally) => importInflux(file, given, tally));
  assert.deepEqual([first + rest, await countOf(source.http)], [500, 500]);
  assert.ok(rest > 0 && rest < 100, String(rest));
  const copy = (tally: TransferProgressTracker) =>
    importInflux(source.http, { server: target.http }, tally);
  const [, again] = await interruptAndResume(copy);
  assert.deepEqual([again, await countOf(target.http)], [500 - 17 * 24, 500]);
});

test("a key import can be resumed, from a dump and from a server", async (t) => {
  const { resp } = await startInProcessServer(t);
  const link = await openCronosRespClient({ resp }, { createsNamespace: false });
  t.after(() => link.close());
  await link.request(["MSET", ...Array.from({ length: 1_200 }, (_, at) => [`k${at}`, at]).flat()]);
  const dump = fileOf(t, 0, String);
  await runAndSummarize((tally) => exportRedis(dump, { resp }, tally));
  for (const [namespace, source] of Object.entries({ dump, server: `redis://${resp}` })) {
    const run = (tally: TransferProgressTracker) => importRedis(source, { resp, namespace }, tally);
    const [, rest] = await interruptAndResume(run, 2);
    assert.ok(rest >= 200 && rest <= 700, `${namespace}: ${rest}`);
    await link.request(["NAMESPACE", "USE", namespace]);
    assert.equal(await link.request(["DBSIZE"]), 1_200);
  }
});
