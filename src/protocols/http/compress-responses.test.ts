import assert from "node:assert/strict";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { BrowserPage } from "../../../test/support/browser.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";

test("long responses are compressed if the client accepts gzip; short ones and streams are not", async (t) => {
  const { http } = await startInProcessServer(t);
  const plain = new BrowserPage(http);
  const packing = new BrowserPage(http, { "accept-encoding": "gzip, br" });
  await plain.ask("POST /api/v1/topics/t/events", { id: "a", payload: "ä".repeat(10_000) });
  const line = "GET /api/v1/topics/t/events/a";
  const { bytes, headers } = await packing.ask(line);
  assert.deepEqual([headers["content-encoding"], headers.vary], ["gzip", "Accept-Encoding"]);
  assert.equal(String(gunzipSync(bytes)), (await plain.ask(line)).text);
  assert.ok(bytes.length < 1000);
  for (const path of ["topics/t", "topics/t/replay"]) {
    assert.equal((await packing.ask(`GET /api/v1/${path}`)).headers["content-encoding"], undefined);
  }
});
