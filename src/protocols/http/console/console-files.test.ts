import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { BrowserPage } from "../../../../test/support/browser.ts";
import { FakeEvents } from "../../../../test/support/fake-events.ts";
import { RealClock } from "../../../ports/real-clock.ts";
import { listenHttp } from "../http-server.ts";
import { routes } from "../routes.ts";
import type { ConsoleMode } from "./web-settings.ts";

const script = "app-AB12CD34.js";

async function serve(t: TestContext, mode: ConsoleMode = "on") {
  const above = await mkdtemp(join(tmpdir(), "cronosdb-console-"));
  const folder = join(above, "console");
  await mkdir(folder);
  const put = (name: string, text = name) => writeFile(join(folder, name), text);
  for (const name of ["index.html", script, `${script}.br`, `${script}.gz`, "../out.js"]) {
    await put(name);
  }
  const events = new FakeEvents();
  const metrics = async () => ({ contentType: "text/plain", text: "" });
  const parts = { clock: new RealClock(), notReady: () => undefined, metrics };
  const listener = await listenHttp({
    host: "127.0.0.1",
    port: 0,
    routes,
    backend: { events, encoded: events, stats: events, ...parts },
    web: { folder, prefix: "/ops/db", mode: () => mode, isOwnHost: () => true },
    onFault: (fault) => assert.fail(fault),
  });
  t.after(() => Promise.all([listener.close(), rm(above, { recursive: true })]));
  const server = `http://127.0.0.1:${listener.port}`;
  return { put, ask: (line: string, headers = {}) => new BrowserPage(server, headers).ask(line) };
}

test("every page is served from index.html, which is revalidated and can be rebuilt", async (t) => {
  const { ask, put } = await serve(t);
  for (const path of ["/console/", "/console/dead-letters?topic=a.b", "/ops/db/console/keys"]) {
    const { text, headers } = await ask(`GET ${path}`);
    assert.equal(text, "index.html");
    assert.equal(headers["cache-control"], "no-cache");
    assert.match(String(headers["content-security-policy"]), /^default-src 'none'; script-src/);
    assert.equal(headers["x-content-type-options"], "nosniff");
    assert.equal(headers["referrer-policy"], "no-referrer");
  }
  const { headers, text } = await ask("HEAD /console/");
  assert.deepEqual([text, headers["content-length"]], ["", "10"]);
  const known = { "if-none-match": `W/${headers.etag}` };
  assert.equal((await ask("GET /console/", known)).status, 304);
  await put("index.html", "new");
  assert.equal((await ask("GET /console/", known)).text, "new");
});

test("assets are immutable and are sent in the smallest encoding that the client accepts", async (t) => {
  const { ask } = await serve(t);
  const forms = [
    ["gzip, deflate, br", "br", `${script}.br`],
    ["br;q=0, GZIP;q=0.5", "gzip", `${script}.gz`],
    ["", undefined, script],
  ];
  for (const [accepted, encoding, content] of forms) {
    const { text, headers } = await ask(`GET /console/${script}`, { "accept-encoding": accepted });
    assert.deepEqual([headers["content-encoding"], text], [encoding, content]);
    assert.equal(headers["content-type"], "text/javascript; charset=utf-8");
    assert.match(String(headers["cache-control"]), /immutable/);
    assert.equal(headers.vary, "Accept-Encoding");
  }
});

test("only files in the console's folder are served", async (t) => {
  const { ask } = await serve(t);
  const names = ["../out.js", "..%2fout.js", "..%5cout.js", "%2e%2e", "a%00.js", "a/b", "none.js"];
  for (const name of names) {
    const { status, headers } = await ask(`GET /console/${name}`);
    assert.deepEqual([status, headers["cache-control"]], [404, undefined], name);
  }
});

test("/ and /console redirect to the console with relative URLs", async (t) => {
  const { ask } = await serve(t);
  for (const prefix of ["", "/ops/db"]) {
    for (const path of [`${prefix}/`, `${prefix}/console`, prefix || "/"]) {
      const { location = "" } = (await ask(`GET ${path}`, { accept: "text/html" })).headers;
      assert.equal(new URL(location, `http://a/p${path}`).href, `http://a/p${prefix}/console/`);
    }
    assert.equal((await ask(`GET ${prefix}/`)).status, 404);
    assert.equal((await ask(`GET ${prefix}/api/v1/topics`)).status, 200);
  }
  assert.equal((await ask("GET /ops/dbx/health")).status, 404);
});

test("a disabled console serves no paths", async (t) => {
  const { ask } = await serve(t, "off");
  for (const path of ["/", "/console", "/console/", `/console/${script}`]) {
    assert.equal((await ask(`GET ${path}`, { accept: "text/html" })).status, 404);
  }
});
