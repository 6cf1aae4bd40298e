import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import { Server } from "@grpc/grpc-js";
import { RealClock } from "../../ports/real-clock.ts";
import { acceptGrpcConnections } from "./connections.ts";

const clock = new RealClock();

test("acceptGrpcConnections() reports the port; close() drops all clients and frees it", async () => {
  const server = new Server();
  const connections = await acceptGrpcConnections(server, { address: "127.0.0.1:0", clock });
  const port = Number(connections.address.split(":")[1]);
  assert.ok(port > 0);
  const taken = acceptGrpcConnections(server, { address: connections.address, clock });
  await assert.rejects(taken, { code: "UNAVAILABLE", message: /cannot be bound/ });
  const client = connect(port, "127.0.0.1");
  client.on("error", () => {});
  // Wait for the server's first frame.
  await once(client, "data");
  const dropped = once(client, "close");
  await connections.close();
  await dropped;
  const again = await acceptGrpcConnections(server, { address: connections.address, clock });
  assert.equal(again.address, connections.address);
  await again.close();
  server.forceShutdown();
});
