/** POST /api/v1/reload and GET /api/v1/server. SIGHUP is in serve.test.ts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { productVersion } from "../../src/base/product-version.ts";
import type { ReloadResult, ServerStatus } from "../../src/protocols/http/server-control.ts";
import { startLeaderAndFollower } from "../support/following-server.ts";
import { startInProcessServer } from "../support/in-process-server.ts";

async function reloadable(t: TestContext, first: Readonly<Record<string, string>> = {}) {
  const flags = { ...first };
  const server = await startInProcessServer(t, flags);
  const ask = (path: string, options: RequestInit = {}) => fetch(server.http + path, options);
  const reload = async (changes: typeof first, headers: Record<string, string> = {}) => {
    Object.assign(flags, changes);
    const response = await ask("/api/v1/reload", { method: "POST", headers });
    return { status: response.status, body: (await response.json()) as ReloadResult };
  };
  return { ...server, ask, reload };
}

test("a reload changes the limits of series and queries, and of the next topic", async (t) => {
  const { ask, reload, connect } = await reloadable(t);
  const post = async (path: string, body = ""): Promise<string> => {
    return (await ask(path, { method: "POST", body })).text();
  };
  const query = (text: string) => post(`/query?db=d&q=${encodeURIComponent(text)}`);
  const client = await connect();
  const attemptsOf = async (topic: string): Promise<string | undefined> => {
    client.ask(`EVENT.PUBLISH ${topic} id IN 1000 x`);
    await client.line();
    return /"maxAttempts":(\d+)/.exec(await (await ask(`/api/v1/topics/${topic}`)).text())?.[1];
  };
  await query("CREATE DATABASE d");
  assert.equal(await post("/write?db=d", "m,a=1 v=1\nm,a=2 v=1"), "");
  assert.equal(await attemptsOf("old"), "6");

  const changes = { "max-retries": "1", "max-series-per-database": "2", "query-max-series": "1" };
  const { status, body } = await reload({ ...changes, "wheel-size": "64" });
  assert.equal(status, 200);
  assert.deepEqual(
    body.changed.map(({ setting }) => setting),
    Object.keys(changes),
  );
  assert.deepEqual(body.needRestart, ["wheel-size"]);
  assert.match(await post("/write?db=d", "m,a=3 v=1"), /max-series-per-database limit exceeded/);
  assert.match(await query("SELECT v FROM m"), /limit exceeded/);
  assert.deepEqual([await attemptsOf("old"), await attemptsOf("new")], ["6", "2"]);

  const refused = await reload({ "max-series-per-database": "0", "query-max-series": "-1" });
  assert.equal(refused.status, 400);
  assert.match(JSON.stringify(refused.body), /No setting was changed: Invalid --query-max-series/);
  assert.match(await post("/write?db=d", "m,a=3 v=1"), /limit exceeded/);
});

test("a reload changes the origins of web pages", async (t) => {
  const { ask, reload } = await reloadable(t);
  const origin = "https://app.example";
  const allowed = async (): Promise<string | null> => {
    const { headers } = await ask("/health", { headers: { origin } });
    return headers.get("access-control-allow-origin");
  };
  assert.equal(await allowed(), null);
  await reload({ "http-cors-origin": origin });
  assert.equal(await allowed(), origin);
  assert.equal((await reload({ "http-cors-origin": "off" }, { origin })).status, 200);
  assert.equal((await reload({}, { origin })).status, 403);
});

test("a reload that changes the password succeeds and invalidates the old one", async (t) => {
  const { reload, logged } = await reloadable(t, { requirepass: "old" });
  const as = (password: string) => ({ authorization: `Basic ${btoa(`default:${password}`)}` });
  const { body } = await reload({ requirepass: "new" }, as("old"));
  const hidden = "[REDACTED]";
  assert.deepEqual(body.changed, [{ setting: "requirepass", from: hidden, to: hidden }]);
  assert.equal((await reload({}, as("old"))).status, 401);
  assert.equal((await reload({}, as("new"))).status, 200);
  assert.doesNotMatch(logged.join(), /the settings have another one/);
});

test("GET /api/v1/server describes the process", async (t) => {
  const server = await reloadable(t, { "data-dir": ".", "query-timeout": "90000" });
  const client = await server.connect();
  client.ask("PING");
  await client.line();
  const status = (await (await server.ask("/api/v1/server")).json()) as ServerStatus;
  assert.deepEqual([status.version, status.node], [productVersion, "node-1"]);
  assert.equal(status.dataDir, process.cwd());
  assert.equal(status.addresses["grpc"], server.grpc);
  assert.deepEqual(status.connections, { grpc: 0, http: 1, resp: 1, admin: 0 });
  assert.equal(status.settings["query-timeout"], "90s");
  assert.equal(status.settings["max-retries"], undefined);
  assert.ok(status.disk !== undefined && status.disk.freeBytes <= status.disk.totalBytes);
  assert.ok(status.memory.heapBytes > 0 && status.memory.heapBytes < status.memory.totalBytes);
  assert.ok(status.uptimeMs > 0 && status.startedAt < Date.now());
});

test("a follower handles these routes locally, even without a leader", async (t) => {
  const { http, loseLeader } = await startLeaderAndFollower(t);
  await loseLeader();
  const status = (await (await fetch(`${http}/api/v1/server`)).json()) as ServerStatus;
  assert.equal(`http://${status.addresses["http"]}`, http);
  const reloaded = await fetch(`${http}/api/v1/reload`, { method: "POST" });
  assert.match(await reloaded.text(), /The settings of this server are not in a file/);
});
