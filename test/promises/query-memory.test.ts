/** Queries over very many series use little memory per series, and fail cleanly at the limit. */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { ServerProcess } from "../support/server-process.ts";

const SERIES = 20_000;
/** The heap limit. Opening all series at once, with their batches and tags, would need 100 MB. */
const HEAP_MB = 80;
/** If the young generation does not fit into the rest of the heap, every collection is a full one. */
const SEMI_SPACE_MB = 4;

/** Starts a server with a limited heap and many series of one point each. */
async function startServer(
  t: TestContext,
  series: number,
  flags: readonly string[] = [],
): Promise<ServerProcess> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-query-memory-"));
  const heap = `--max-old-space-size=${HEAP_MB} --max-semi-space-size=${SEMI_SPACE_MB}`;
  const launcher = ["env", `NODE_OPTIONS=${heap}`];
  const server = await ServerProcess.start(directory, flags, { launcher });
  t.after(async () => {
    await server.stop("SIGKILL");
    await rm(directory, { recursive: true });
  });
  await ask(server, "CREATE DATABASE db");
  const lines = Array.from({ length: series }, (_, i) => {
    return `m,host=h${i},dc=d${i % 7} v=${i} ${1000 + (i % 3)}`;
  });
  const body = lines.join("\n");
  const written = await fetch(server.url("/write?db=db"), { method: "POST", body });
  assert.equal(written.status, 204);
  return server;
}

async function ask(server: ServerProcess, q: string): Promise<string> {
  const body = new URLSearchParams({ q, db: "db", epoch: "ns" });
  return (await fetch(server.url("/query"), { method: "POST", body })).text();
}

/** Queries, each with a string that its response must contain. */
const answers: readonly (readonly [string, string])[] = [
  ["SELECT * FROM m LIMIT 2", '[[1000,"d0","h0",0],[1000,"d0","h10017",10017]]'],
  ["SELECT v FROM m ORDER BY time DESC LIMIT 1", "[[1002,"],
  ["SELECT count(v) FROM m", `[[0,${SERIES}]]`],
  ["SELECT count(v) FROM m GROUP BY dc", '{"dc":"d6"}'],
  ["SELECT last(v) FROM m GROUP BY * SLIMIT 1", '{"dc":"d0","host":"h0"}'],
  ["SELECT count(n) FROM (SELECT count(v) AS n FROM m GROUP BY host)", `[[0,${SERIES}]]`],
];

test("a SELECT over very many series needs little memory", async (t) => {
  const server = await startServer(t, SERIES);
  for (const [query, part] of answers) {
    const answer = await ask(server, query);
    assert.ok(answer.includes(part), `${query}: ${answer.slice(0, 300)}`);
  }
});

test("a query that exceeds the memory limit fails without crashing the server", async (t) => {
  const server = await startServer(t, 1000, ["--query-max-memory", "4MB"]);
  const refused = await ask(server, "SELECT * FROM m LIMIT 2");
  assert.match(refused, /"error":"query-max-memory limit exceeded .* raise --query-max-memory"/);
  assert.match(await ask(server, "SELECT count(v) FROM m WHERE host = 'h7'"), /\[\[0,1\]\]/);
});
