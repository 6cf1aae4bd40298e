import assert from "node:assert/strict";
import { test } from "node:test";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { openCronosRespClient } from "./redis-connections.ts";
import { runInfluxQuery } from "./series-schema.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";

function limit(link: TransferHttpClient, whose: string, limits: object): Promise<string> {
  const headers = { "content-type": "application/json" };
  const body = JSON.stringify(limits);
  return link.text(`/api/v1/limits/${whose}`, { method: "PUT", headers, body });
}

test("transfers wait for rate limits over both protocols, and keep their order", async (t) => {
  const { http: server, resp: address } = await startInProcessServer(t);
  const link = new TransferHttpClient({ server });
  await runInfluxQuery(link, "CREATE DATABASE d");
  const resp = await openCronosRespClient({ server, resp: address }, { createsNamespace: false });
  t.after(() => resp.close());
  await limit(link, "users/default", { requestsPerSecond: 100, pointsPerSecond: 1000 });
  const replies = await resp.run(Array.from({ length: 130 }, (_, n) => ["SET", "k", n]));
  assert.deepEqual([replies.length, new Set(replies)], [130, new Set(["OK"])]);
  assert.equal(String(await resp.request(["GET", "k"])), "129");
  for (const name of ["a", "b", "c"]) {
    const body = Array.from({ length: 600 }, (_, n) => `m ${name}=1 ${n}`).join("\n");
    await link.text("/write", { query: { db: "d" }, body });
  }
  assert.equal((await runInfluxQuery(link, "SELECT count(c) FROM d..m"))[0]?.values?.[0]?.[1], 600);
});

test("an exceeded quota ends a transfer, and is not a usage error", async (t) => {
  const { http: server } = await startInProcessServer(t);
  const link = new TransferHttpClient({ server });
  await limit(link, "namespaces/global", { pendingEvents: 1 });
  const publish = (id: string): Promise<string> => {
    const body = JSON.stringify({ id, delayMs: 1e7, payload: "x" });
    const headers = { "content-type": "application/json" };
    return link.text("/api/v1/topics/t/events", { headers, body });
  };
  await publish("a");
  await assert.rejects(publish("b"), { code: "LIMIT_EXCEEDED" });
});
