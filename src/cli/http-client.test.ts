import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { gzipSync } from "node:zlib";
import { HttpClient } from "./http-client.ts";

async function serve(t: TestContext, listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("HttpClient follows redirects, and sends credentials only to the original origin", async (t) => {
  const seen: string[] = [];
  const other = await serve(t, ({ url, headers }, answer) => {
    seen.push(`${url} ${headers.authorization}`);
    answer.writeHead(200, { "content-encoding": "gzip" }).end(gzipSync("é"));
  });
  const own = await serve(t, ({ url, headers }, answer) => {
    seen.push(`${url} ${headers.authorization}`);
    answer.writeHead(307, { location: url === "/b" ? `${other}/c` : "/b" }).end();
  });
  const client = new HttpClient(own, { login: { user: "u", password: "p" } });
  assert.equal(await (await client.send({ path: "/a", body: "x" })).text(), "é");
  assert.deepEqual(seen, ["/a Basic dTpw", "/b Basic dTpw", "/c undefined"]);
  assert.equal((await client.send({ path: "/a", redirects: 0 })).status, 307);
});

test("HttpClient times out if the response does not start or stalls", async (t) => {
  const own = await serve(t, ({ url }, answer) => void (url === "/half" && answer.write("a")));
  const client = new HttpClient(own);
  await assert.rejects(client.send({ path: "/none", answerMs: 10 }), /No answer .*nothing came/);
  const half = await client.send({ path: "/half", silenceMs: 10 });
  await assert.rejects(half.text(), /is lost: nothing came/);
});
