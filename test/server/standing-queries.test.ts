/** Tests continuous queries, subscriptions and streams on a real server, across restarts. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { ServerProcess } from "../support/server-process.ts";
import { until } from "../support/until.ts";

async function ask(server: ServerProcess, q: string): Promise<string> {
  const body = new URLSearchParams({ q, db: "db", epoch: "s" });
  return (await fetch(server.url("/query"), { method: "POST", body })).text();
}

async function write(server: ServerProcess, lines: string): Promise<void> {
  const url = server.url("/write?db=db&precision=s");
  assert.equal((await fetch(url, { method: "POST", body: lines })).status, 204);
}

test("standing queries continue after a server restart", async () => {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-stay-"));
  const received: string[] = [];
  const subscriber = createServer((request, response) => {
    request.setEncoding("utf8").on("data", (text: string) => received.push(text));
    request.on("end", () => response.writeHead(204).end());
  });
  subscriber.listen(0, "127.0.0.1");
  await once(subscriber, "listening");
  const address = subscriber.address();
  assert.ok(typeof address === "object" && address !== null);
  let server = await ServerProcess.start(directory);
  try {
    const to = `http://127.0.0.1:${address.port}`;
    await ask(server, "CREATE DATABASE db");
    const subscription = `s ON db.autogen DESTINATIONS ALL '${to}' WHERE v > 1`;
    assert.doesNotMatch(await ask(server, `CREATE SUBSCRIPTION ${subscription}`), /error/);
    assert.match(await ask(server, `CREATE SUBSCRIPTION ${subscription}`), /already exists/);
    await write(server, "cpu,host=a v=1 60\ncpu,host=a v=2 61");
    await until(() => received.join("") === "cpu,host=a v=2 61000000000\n");
    const select = "SELECT mean(v) INTO means FROM cpu GROUP BY time(1m), * FILL(none)";
    const query = `q ON db BACKFILL BEGIN ${select} END`;
    assert.doesNotMatch(await ask(server, `CREATE CONTINUOUS QUERY ${query}`), /error/);
    const means = async (text: string): Promise<boolean> =>
      (await ask(server, "SELECT mean FROM means")).includes(text);
    await until(() => means('"values":[[60,1.5]]'));

    await server.stop();
    server = await ServerProcess.start(directory);
    await write(server, "cpu,host=a v=6 62");
    await until(() => means('"values":[[60,3]]'));
    await until(() => received.join("").includes("v=6"));
    const url = server.url("/query?db=db&epoch=s&stream=ndjson&q=SELECT+v+FROM+cpu&token=0");
    const stream = await fetch(url);
    const stopping = server.stop();
    const rows = (await stream.text()).match(/"values":.*?\]\]/g) ?? [];
    assert.deepEqual(rows, ['"values":[[60,1],[61,2]]', '"values":[[62,6]]'].slice(0, rows.length));
    await stopping;
  } finally {
    await server.stop("SIGKILL");
    subscriber.close();
    subscriber.closeAllConnections();
    await rm(directory, { recursive: true });
  }
});

test("a continuous query copies every point, also when the server is killed", async () => {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-copy-"));
  let server = await ServerProcess.start(directory);
  try {
    await ask(server, "CREATE DATABASE db");
    const select = "SELECT v INTO copies FROM cpu GROUP BY *";
    const created = await ask(server, `CREATE CONTINUOUS QUERY q ON db BEGIN ${select} END`);
    assert.doesNotMatch(created, /error/);
    const times = Array.from({ length: 2000 }, (_, i) => i);
    for (let kill = 0; kill < 3; kill++) {
      const lines = times.map((i) => `cpu,host=${kill} v=${i} ${i}`);
      await write(server, lines.slice(0, 1000).join("\n"));
      await write(server, lines.slice(1000).join("\n"));
      await server.stop("SIGKILL");
      server = await ServerProcess.start(directory);
    }
    const count = (): Promise<string> => ask(server, "SELECT count(v), sum(v) FROM copies");
    await until(async () => (await count()).includes("[[0,6000,5997000]]"));
  } finally {
    await server.stop("SIGKILL");
    await rm(directory, { recursive: true });
  }
});
