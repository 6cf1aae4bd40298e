import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { ConnectionError } from "../connection-error.ts";
import { apiPath, ShellHttpClient } from "./shell-http-client.ts";

test("ShellHttpClient never retries a write, and distinguishes each kind of failure", async (t) => {
  const seen: string[] = [];
  const server = createServer(({ url = "", method, socket }, answer) => {
    seen.push(`${method} ${url}`);
    const busy = { "retry-after": "2", "content-type": "application/json" };
    if (url.endsWith("lost")) socket.destroy();
    else if (url.endsWith("busy")) answer.writeHead(503, busy).end('{"error":{"message":"Full"}}');
    else if (url.endsWith("proxy")) answer.writeHead(502).end("<html>");
    else answer.end(url.endsWith("page") ? "<html>" : "{}");
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const link = new ShellHttpClient(`127.0.0.1:${(server.address() as AddressInfo).port}/db/`);
  t.after(() => (link.close(), server.close()));
  const { signal } = new AbortController();
  const post = (path: string): Promise<unknown> => link.json({ method: "POST", path, signal });
  await link.json({ path: apiPath`a/${".."}/${"b/c"}`, query: { x: "1 2", y: undefined }, signal });
  await assert.rejects(post("/lost"), /was closed; the command may have been run$/);
  await assert.rejects(post("/busy"), { message: "Full (try again in 2 s)", status: 503 });
  assert.deepEqual(seen, ["GET /db/api/v1/a/../b%2Fc?x=1+2", "POST /db/lost", "POST /db/busy"]);
  await assert.rejects(post("/proxy"), /answers with the status 502$/);
  await assert.rejects(post("/page"), ConnectionError);
});
