import assert from "node:assert/strict";
import { test } from "node:test";
import { basicAuthHeaders, BrowserPage } from "../../../../test/support/browser.ts";
import { memoryEngine } from "../../../../test/support/memory-engine.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import { RealClock } from "../../../ports/real-clock.ts";
import { listenHttp } from "../http-server.ts";
import { routes } from "../routes.ts";

test("running queries have user and client, and are shown as by SHOW QUERIES", async (t) => {
  const { engine } = await memoryEngine();
  const { users, seriesAccess, seriesKeys, queries, events } = engine;
  const series = { users, seriesAccess, seriesKeys, queries: queries.registry };
  const metrics = async () => ({ contentType: "text/plain", text: "" });
  const parts = { clock: new RealClock(), notReady: () => undefined, metrics, stats: engine };
  const backend = { events, encoded: events, ...series, ...parts };
  const onFault = (fault: Error): never => assert.fail(fault);
  const listener = await listenHttp({ host: "127.0.0.1", port: 0, routes, backend, onFault });
  t.after(() => listener.close().then(() => engine.close()));
  for (const name of ["ann", "bob"]) {
    await engine.series("db").query(`CREATE USER ${name} WITH PASSWORD 'pw'`);
  }
  users.requirePassword("pw");
  const ann = seriesAccess.connectionPrincipal(users.find("ann") ?? assert.fail(), "");
  const text = "SHOW DATABASES";
  const asked = { text, database: "db", policy: "", isReadOnly: true, chunkRows: 1 };
  const since = Date.now();
  const asker = seriesAccess.queryCallerOf(ann, "10.0.0.7:5");
  await queries.run({ ...asked, statements: parseQuery(text), asker }).next();
  const seenBy = async (user: string) => {
    const page = new BrowserPage(`http://127.0.0.1:${listener.port}`, basicAuthHeaders(user, "pw"));
    return (await page.ask("GET /api/v1/queries")).json<{ queries: Shown[] }>().queries;
  };
  for (const user of ["ann", "default"]) {
    const [{ startedAt, ...query } = assert.fail(user)] = await seenBy(user);
    assert.deepEqual(query, { id: 3, text, database: "db", user: "ann", client: "10.0.0.7:5" });
    assert.ok(Math.abs(startedAt - since) < 60_000);
  }
  assert.deepEqual(await seenBy("bob"), []);
});

interface Shown {
  readonly startedAt: number;
}
