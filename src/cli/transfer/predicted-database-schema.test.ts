import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { influxServer } from "../../../test/support/influx-server.ts";
import { freePort } from "../../../test/support/real-server.ts";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { importInflux } from "./import-influx.ts";
import { LineProtocolImporter } from "./line-file.ts";
import { runInfluxQuery, queryRows } from "./series-schema.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";

const query = (name: string, call: string): string => {
  const select = `SELECT ${call}(v) INTO o FROM m GROUP BY time(1h)`;
  return `CREATE CONTINUOUS QUERY ${name} ON d BEGIN ${select} END`;
};
const policies = "SHOW RETENTION POLICIES ON d";

/** Gives the server a database with a point, two policies and two continuous queries. */
async function filled(server: string): Promise<TransferHttpClient> {
  const link = new TransferHttpClient({ server });
  await runInfluxQuery(
    link,
    "CREATE DATABASE d; CREATE RETENTION POLICY p ON d DURATION 10d REPLICATION 1",
  );
  await runInfluxQuery(link, `${query("same", "max")}; ${query("other", "min")}`);
  await link.text("/write", { query: { db: "d" }, body: "m v=1" });
  return link;
}

async function listening(t: TestContext): Promise<string> {
  const { server } = await influxServer();
  t.after(() => server.close());
  return server.listen({ host: "127.0.0.1", port: 0 });
}

test("a file changes no policy or query of an existing database, and reports them", async (t) => {
  const link = await filled(await listening(t));
  const before = await queryRows(link, policies);
  const alter = "ALTER RETENTION POLICY autogen ON d DURATION 1d";
  const create = "CREATE RETENTION POLICY p ON d DURATION 10d REPLICATION 1 DEFAULT";
  async function* parts(): AsyncGenerator<Buffer> {
    const lines = ["# DDL", alter, create, query(" same", "MAX"), query("other", "max"), ""];
    yield Buffer.from(lines.join("\n"));
  }
  for (const isDryRun of [true, false]) {
    const run = await runAndSummarize((tally) =>
      new LineProtocolImporter(link, { isDryRun }, tally).write(parts),
    );
    assert.match(run, /3 refused\nRetention policy autogen .*\nDefault .* p of d: .*\nLine 5: /);
  }
  assert.deepEqual(await queryRows(link, policies), before);
});

test("a live import predicts and reports all that it leaves out, and keeps -0", async (t) => {
  const { http: source } = await startInProcessServer(t);
  const { http: server } = await startInProcessServer(t);
  const from = new TransferHttpClient({ server: source });
  const to = await filled(server);
  const before = await queryRows(to, policies);
  const now = Math.floor(Date.now() / 1000);
  await runInfluxQuery(
    from,
    `CREATE DATABASE d; ${query("same", "max")}; ${query("other", "max")}`,
  );
  await runInfluxQuery(from, "CREATE RETENTION POLICY p ON d DURATION 52w REPLICATION 1 DEFAULT");
  const write = (rp: string, body: string) => {
    return from.text("/write", { query: { db: "d", rp, precision: "s" }, body });
  };
  await write("p", `old v=1 ${now - 20 * 86_400}\nzero v=-0 ${now}`);
  await write("autogen", `m v="text" ${now}`);
  await runInfluxQuery(from, `CREATE SUBSCRIPTION s ON d.p DESTINATIONS ALL '${server}'`);
  const run = (given: { dryRun: boolean; server?: string }) => {
    return runAndSummarize((tally) => importInflux(source, { server, db: "d", ...given }, tally));
  };
  const predicted = await run({ dryRun: true });
  const places = predicted.split("\n").map((line) => line.split(":")[0]);
  assert.deepEqual(places, [
    "1 item written, 6 refused",
    "Retention policy p of d",
    "Default retention policy p of d",
    "d.m",
    "d.old",
    "Continuous query other of d",
    "Subscription s of d.p",
    "",
  ]);
  assert.equal(await run({ dryRun: false }), predicted);
  assert.deepEqual(await queryRows(to, policies), before);
  const zero = await to.request("/query", { query: { q: "SELECT v FROM d.p.zero" } });
  assert.match(await zero.text(), /,-0\]/);
  const absent = await run({ dryRun: true, server: `127.0.0.1:${await freePort()}` });
  assert.match(absent, /assumes an empty server\n[^]*3 items written, 1 refused/);
});

test("a live import names the rule files that it leaves out", async (t) => {
  const { http: source } = await startInProcessServer(t);
  const { http: server } = await startInProcessServer(t);
  const rules = "groups: [{name: g, rules: [{record: a, expr: up}, {record: b, expr: up}]}]";
  const from = new TransferHttpClient({ server: source });
  await runInfluxQuery(from, `CREATE DATABASE d; CREATE RULES f ON d AS '${rules}'`);
  const summary = await runAndSummarize((tally) => importInflux(source, { server }, tally));
  assert.equal(summary.match(/Left out: Rule file f of d;/g)?.length, 1);
});
