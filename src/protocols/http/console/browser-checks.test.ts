import assert from "node:assert/strict";
import { test } from "node:test";
import { basicAuthHeaders, BrowserPage } from "../../../../test/support/browser.ts";
import type { Headers } from "../../../../test/support/browser.ts";
import { startInProcessServer } from "../../../../test/support/in-process-server.ts";

const app = "https://app.example";
const foreign = "https://other.example";

test("without a password, the Host must be a name of the server", async (t) => {
  const { http } = await startInProcessServer(t, { "http-hosts": "db.lan" });
  const ask = (host: string, path = "/api/v1/topics") => {
    return new BrowserPage(http, { host }).ask(`GET ${path}`);
  };
  for (const host of ["localhost", "LOCALHOST:1", "127.0.0.1:80", "[::1]:8080", "db.lan:8080"]) {
    assert.equal((await ask(host)).status, 200, host);
  }
  for (const path of ["/api/v1/topics", "/query?q=SHOW+DATABASES", "/session", "/console/"]) {
    const { status, text } = await ask("localhost.other.example", path);
    assert.equal(status, 403, path);
    assert.match(text, /localhost.other.example.*--http-hosts/);
  }
  await new BrowserPage(http).command("CONFIG", "SET", "requirepass", "secret");
  assert.equal((await ask("other.example")).status, 401);
});

test("without a password, time series are closed to pages of other sites", async (t) => {
  const { http } = await startInProcessServer(t, { "http-cors-origin": app });
  const program = new BrowserPage(http, {});
  await program.query("CREATE DATABASE db");
  const image = { "sec-fetch-site": "cross-site" };
  for (const headers of [{ origin: foreign }, { origin: "null" }, image]) {
    const page = new BrowserPage(http, headers);
    for (const line of ["GET /query?q=DROP+DATABASE+db", "POST /write?db=db", "DELETE /db/db"]) {
      const answer = await page.ask(line);
      assert.equal(answer.status, 403, line);
      assert.equal(answer.headers["access-control-allow-origin"], undefined);
    }
  }
  const allowed = await new BrowserPage(http, { origin: app, ...image }).query("SHOW DATABASES");
  assert.match(allowed.text, /"db"/);
  assert.equal(allowed.headers["access-control-allow-origin"], app);
  await program.command("CONFIG", "SET", "requirepass", "secret");
  const known = new BrowserPage(http, {
    origin: foreign,
    ...basicAuthHeaders("default", "secret"),
  });
  const { status, headers } = await known.query("SHOW DATABASES");
  assert.deepEqual([status, headers["access-control-allow-origin"]], [200, foreign]);
});

test("a page of another site cannot write with a pipeline in a GET", async (t) => {
  const { http } = await startInProcessServer(t);
  const line = `GET /api/v1/buckets/a/aggregate?pipeline=${encodeURIComponent('[{"$out":"b"}]')}`;
  assert.equal(await new BrowserPage(http, { "sec-fetch-site": "cross-site" }).status(line), 403);
  assert.equal(await new BrowserPage(http, {}).status(line), 200);
});

test("a cookie is valid for the server's origin even if a proxy rewrites Host", async (t) => {
  const { http } = await startInProcessServer(t, {
    requirepass: "secret",
    "http-cors-origin": app,
  });
  const origin = "http://ops.example";
  const page = new BrowserPage(http, { "cronos-console": "1", origin });
  assert.equal((await page.logIn("default", "secret")).status, 200);
  const cases: readonly (readonly [Headers, method: string, status: number])[] = [
    [{ "cronos-console": "1", origin }, "POST", 200],
    [{ "cronos-console": "1", ...basicAuthHeaders("of", "the proxy") }, "GET", 200],
    [{ origin }, "POST", 200],
    [{ "sec-fetch-site": "same-origin", origin }, "POST", 200],
    [{ referer: `${origin}/console/` }, "GET", 200],
    [{}, "POST", 200],
    [{}, "GET", 403],
    [{ "sec-fetch-site": "same-site" }, "GET", 401],
    [{ origin: `${origin}:81` }, "POST", 401],
    [{ origin: "null" }, "POST", 401],
    [{ "cronos-console": "1", origin: app }, "POST", 401],
    [{ "cronos-console": "1", origin: foreign }, "POST", 401],
  ];
  for (const [headers, method, status] of cases) {
    const answer = await page.openTab(headers).query("CREATE DATABASE db", method);
    assert.equal(answer.status, status, `${method} ${JSON.stringify(headers)}`);
  }
  assert.equal(await page.openTab({ origin }).status("POST /api/v1/retention"), 200);
  assert.equal(await page.openTab({ origin: app }).status("GET /api/v1/topics"), 401);
  assert.equal((await page.openTab({ origin: app }).logIn("default", "secret")).status, 403);
});

test("--console read-only blocks writes from web pages but not from other clients", async (t) => {
  const { http } = await startInProcessServer(t, { console: "read-only" });
  const program = new BrowserPage(http, {});
  await program.query("CREATE DATABASE db");
  assert.equal((await program.command("SET", "a", 1)).status, 200);
  await program.ask("POST /api/v1/buckets/a/documents", {});
  const withCookie = new BrowserPage(http, {});
  await withCookie.logIn("default", "");
  for (const page of [new BrowserPage(http), new BrowserPage(http, { origin: http }), withCookie]) {
    const refused = [
      await page.ask("POST /api/v1/topics/t/events", { id: "a", payload: "" }),
      await page.ask("GET /api/v1/topics/t/subscribe?group=g"),
      await page.ask("POST /api/v1/buckets/a/aggregate", { pipeline: [{ $out: "b" }] }),
      await page.ask("POST /api/v1/series/databases/db/keys", { name: "k", access: "read" }),
      await page.ask("POST /api/v1/command", {
        command: [
          ["GET", "a"],
          ["DEL", "a"],
        ],
      }),
      await page.command("BUCKET.AGGREGATE", "a", '[{"$out": "b"}]'),
      await page.command("ACL", "LOG", "RESET"),
      await page.command("PUBLISH", "news", "x"),
      await page.ask("POST /write?db=db", "m v=1"),
      await page.ask("DELETE /db/db"),
      await page.query("SHOW DATABASES; SELECT * INTO n FROM m", "GET"),
      await page.query("KILL QUERY 1"),
    ];
    for (const { status, text } of refused) assert.match(`${status} ${text}`, /^403 .*only read/);
    assert.equal((await page.command("GET", "a")).text, '{"reply":"1"}');
    assert.equal((await page.query("SHOW USERS")).status, 200);
    assert.equal(await page.status("POST /api/v1/buckets/a/find", {}), 200);
    assert.equal(await page.status("GET /api/v1/server"), 200);
    const { readOnly, series, may, commands } = (await page.ask("GET /session")).json();
    assert.deepEqual([readOnly, series], [true, "read"]);
    assert.match(String(may), /payloads.*listTopics/);
    assert.doesNotMatch(String(may), /publish|Task:|Job:|stop|delete(?!Session)|revoke|reload/);
    assert.match(String(commands), /,acl\|list,.*,get,/);
    assert.doesNotMatch(String(commands), /set,|setuser|kill|flush|publish/);
  }
  assert.equal((await program.ask("GET /session")).json()["readOnly"], false);
});
