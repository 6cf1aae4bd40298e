/** A server shutdown must not count as a failed attempt for consumers of any protocol. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { GrpcCaller, nextStreamMessage } from "../support/grpc-caller.ts";
import { RespConnection } from "../support/resp-connection.ts";
import { ServerProcess } from "../support/server-process.ts";

/** Consumers for each protocol, which take one event and hold it until the server stops. */
const consumers: Readonly<Record<string, (server: ServerProcess) => Promise<void>>> = {
  async http(server) {
    const response = await fetch(server.url("/api/v1/topics/t/subscribe?group=http"));
    const reader = response.body?.getReader();
    for (let text = ""; !text.includes("event: delivery");) {
      text += Buffer.from((await reader?.read())?.value ?? []).toString();
    }
  },
  async resp({ ready }) {
    const client = await RespConnection.open(Number(ready.resp?.split(":")[1]));
    client.ask("EVENT.SUBSCRIBE t GROUP resp");
    await client.match(/created_at/);
  },
  async grpc({ ready }) {
    await firstDelivery(ready.grpc ?? "", "grpc");
  },
};

/** Returns the first delivery of a group, and leaves the client connected. */
async function firstDelivery(address: string, group: string) {
  const caller = new GrpcCaller(address);
  const stream = caller.stream("EventService", "Subscribe");
  stream.on("error", () => caller.close());
  stream.write({ topic: "t", partition_id: -1, consumer_group: group });
  return nextStreamMessage(stream);
}

test("events in progress at shutdown do not count as failed", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-stopped-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const server = await ServerProcess.start(folder);
  const response = await fetch(server.url("/api/v1/topics/t/events"), {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: '{"id":"a","payload":"x"}',
  });
  assert.equal(response.status, 201);
  for (const consume of Object.values(consumers)) await consume(server);
  assert.equal((await server.stop()).code, 0);
  const next = await ServerProcess.start(folder);
  for (const group of Object.keys(consumers)) {
    const delivery = await firstDelivery(next.ready.grpc ?? "", group);
    assert.equal(delivery["attempt"], 1, group);
  }
  await next.stop();
});

/** The bytes that subscribe to topic t. For gRPC, opening the connection is enough. */
const openings = {
  http: "GET /api/v1/topics/t/subscribe HTTP/1.1\r\nhost: localhost\r\n\r\n",
  resp: "EVENT.SUBSCRIBE t\r\n",
  grpc: "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\u0004\0\0\0\0\0",
} as const;

test("clients that are frozen do not keep a server from stopping", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-frozen-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const server = await ServerProcess.start(folder);
  const frozen = Object.entries(openings).map(([name, opening]) => {
    const port = Number(server.ready[name as keyof typeof openings]?.split(":").at(-1));
    // This client never reads and never closes its side of the connection.
    const socket = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
    socket.on("error", () => {});
    socket.write(Buffer.from(opening, "latin1"));
    return socket;
  });
  const response = await fetch(server.url("/api/v1/topics/t/events/batch"), {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({
      events: Array.from({ length: 20 }, (_, k) => ({ id: `${k}`, payload: "x".repeat(1e6) })),
    }),
  });
  assert.equal(response.status, 200);
  await response.arrayBuffer();
  assert.equal((await server.stop()).code, 0);
  for (const socket of frozen) socket.destroy();
});
