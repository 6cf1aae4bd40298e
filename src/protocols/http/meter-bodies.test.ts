import assert from "node:assert/strict";
import { connect } from "node:net";
import { test } from "node:test";
import fastify from "fastify";
import { until } from "../../../test/support/until.ts";
import { assertLargeRequestWaits, LARGE_BYTES } from "../../../test/support/used-up-allowance.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { MessageAllowance } from "../message-allowance.ts";
import { meterBodies } from "./meter-bodies.ts";

test("meterBodies() pauses a large body, unless it is urgent, and releases an aborted one", async (t) => {
  const server = fastify({ bodyLimit: 2 * LARGE_BYTES, forceCloseConnections: true });
  t.after(() => server.close());
  const allowance = new MessageAllowance(new SimulatedClock());
  meterBodies(server, allowance);
  server.post("/", async ({ body }) => String(body).length);
  server.post("/ack", { config: { isUrgent: true } }, async () => allowance.bytes);
  const url = await server.listen({ port: 0, host: "127.0.0.1" });
  const post = async (path: string, bytes: number): Promise<unknown> =>
    (await fetch(url + path, { method: "POST", body: "x".repeat(bytes) })).json();
  await assertLargeRequestWaits(allowance, async (bytes) => {
    assert.equal(await post("/", bytes), bytes);
  });
  assert.equal(await post("/ack", LARGE_BYTES), 0);

  const socket = connect(Number(new URL(url).port), "127.0.0.1");
  const headers = ["host: a", "content-type: text/plain", "transfer-encoding: chunked"];
  socket.write(["POST / HTTP/1.1", ...headers, "", "100000", "x".repeat(500_000)].join("\r\n"));
  await until(() => allowance.bytes === 500_000);
  socket.destroy();
  await until(() => allowance.bytes === 0);
});

test("meterBodies() counts a large response until its client has read it or has gone", async (t) => {
  const server = fastify({ forceCloseConnections: true });
  t.after(() => server.close());
  const allowance = new MessageAllowance(new SimulatedClock());
  meterBodies(server, allowance);
  const body = Buffer.alloc(32 * LARGE_BYTES);
  server.get("/", async () => body);
  const url = await server.listen({ port: 0, host: "127.0.0.1" });
  const socket = connect(Number(new URL(url).port), "127.0.0.1").pause();
  socket.write("GET / HTTP/1.1\r\nhost: a\r\n\r\n");
  await until(() => allowance.bytes === body.length);
  socket.destroy();
  await until(() => allowance.bytes === 0);
  await (await fetch(url)).arrayBuffer();
  await until(() => allowance.bytes === 0);
});
