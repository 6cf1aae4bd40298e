/**
 * Tests the protections against an expensive time-series query on a real server: limits, KILL
 * QUERY, and responsiveness during a full scan.
 */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { processorMsOf } from "../support/processor-time.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { ServerProcess } from "../support/server-process.ts";
import { isTorture } from "../support/torture.ts";
import { until } from "../support/until.ts";

const pointCount = 200_000;
const perBody = 20_000;
const hostCount = 100;
/** A query that has to decode every point. */
const everything = "SELECT mean(v), max(v), stddev(v) FROM m WHERE v > 0 GROUP BY h";

let directory: string;
let server: ServerProcess;

before(async () => {
  directory = await mkdtemp(join(tmpdir(), "cronosdb-guard-"));
  const limits = ["--query-max-rows", "100000", "--query-max-held", "150000"];
  server = await ServerProcess.start(join(directory, "data"), limits);
  await ask("CREATE DATABASE db");
  for (let from = 0; from < pointCount; from += perBody) {
    const lines = Array.from({ length: perBody }, (_, i) => {
      const n = from + i;
      return `m,h=${n % hostCount} v=${1 + (n % 977)} ${1_700_000_000_000 + n}`;
    });
    const url = server.url("/write?db=db&precision=ms");
    const { status } = await fetch(url, { method: "POST", body: lines.join("\n") });
    assert.equal(status, 204);
  }
});

after(async () => {
  await server.stop("SIGKILL");
  await rm(directory, { recursive: true });
});

async function ask(statement: string): Promise<string> {
  const query = new URLSearchParams({ db: "db", q: statement });
  const response = await fetch(server.url("/query"), { method: "POST", body: query });
  return response.text();
}

/** Returns the server's processor time, which does not depend on the machine's load. */
function serverMs(): number {
  return processorMsOf(server.pid);
}

test("GROUP BY time(1ns) from the epoch on is refused at once", async () => {
  const times: number[] = [];
  for (let n = 0; n < 10; n++) {
    const started = serverMs();
    const answer = await ask("SELECT count(v) FROM m WHERE time >= 0 GROUP BY time(1ns)");
    times.push(serverMs() - started);
    assert.match(answer, /max-select-buckets limit exceeded: \(\d+\/1000000\)/);
  }
  // Take the minimum, to exclude the server's background work.
  const took = Math.min(...times);
  assert.ok(took < 100, `it took ${took} ms`);
});

test("response rows and the values that a function buffers are limited", async () => {
  assert.match(await ask("SELECT v FROM m"), /max-select-rows limit exceeded: \(\d+\/100000\)/);
  const median = await ask("SELECT median(v) FROM m WHERE v > 0");
  assert.match(median, /max-select-values limit exceeded: \(\d+\/150000\)/);
  const groups = await ask("SELECT median(v) FROM m WHERE v > 0 GROUP BY h");
  assert.ok(!groups.includes("error"));
});

test("KILL QUERY ends a query within a second", async () => {
  const answer = ask(Array.from({ length: 200 }, () => everything).join(";"));
  const id = await until(async () => /\[(\d+),"SELECT mean/.exec(await ask("SHOW QUERIES"))?.[1]);
  const started = serverMs();
  assert.equal(await ask(`KILL QUERY ${id}`), '{"results":[{"statement_id":0}]}\n');
  assert.match(await answer, /query interrupted/);
  assert.ok(serverMs() - started < 1000);
});

test("other requests are served during a full scan", async (context) => {
  const heavy = (async () => {
    for (let n = 0; n < 8; n++) assert.ok(!(await ask(everything)).includes("error"));
    return true;
  })();
  // Torture runs have the machine to themselves, so they can measure elapsed time.
  const now = isTorture ? () => performance.now() : serverMs;
  const pings: number[] = [];
  const queries: number[] = [];
  const pause = () => scenarioPause(2).then(() => false);
  for (let isDone = false; !isDone; isDone = await Promise.race([heavy, pause()])) {
    let started = now();
    await fetch(server.url("/ping"));
    pings.push(now() - started);
    started = now();
    await ask("SELECT last(v) FROM m WHERE h = '7'");
    queries.push(now() - started);
  }
  context.diagnostic(`${pings.length} pings: p50 ${part(pings, 0.5)}, p99 ${part(pings, 0.99)} ms`);
  context.diagnostic(`queries: p50 ${part(queries, 0.5)}, p99 ${part(queries, 0.99)} ms`);
  const p99 = part(pings, 0.99);
  // The server also works while this process waits for a processor.
  assert.ok(p99 < (isTorture ? 50 : 2000), `p99 is ${p99} ms`);
});

/** Returns the given quantile of the times, in milliseconds. */
function part(times: readonly number[], share: number): number {
  const sorted = times.toSorted((a, b) => a - b);
  return Math.round((sorted[Math.floor(sorted.length * share)] ?? 0) * 10) / 10;
}
