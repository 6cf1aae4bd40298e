import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { AddressInfo, Socket } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { NetworkLink } from "./network-link.ts";
import { scenarioPause } from "./scenario-pause.ts";

/** Tests NetworkLink against an echo server. */
async function echo(t: TestContext): Promise<NetworkLink> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on("error", () => {});
    socket.pipe(socket);
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const link = await NetworkLink.to((server.address() as AddressInfo).port);
  t.after(() => {
    link.close();
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return link;
}

function client(t: TestContext, link: NetworkLink): Socket {
  const socket = connect(Number(link.address.split(":")[1]), "127.0.0.1");
  socket.on("error", () => {});
  t.after(() => socket.destroy());
  return socket;
}

test("a silent NetworkLink buffers data until it is reopened", async (t) => {
  const link = await echo(t);
  const socket = client(t, link);
  const received: string[] = [];
  socket.on("data", (data) => received.push(String(data)));
  socket.write("a");
  await once(socket, "data");
  link.state = "silent";
  socket.write("b");
  await scenarioPause(50);
  assert.deepEqual(received, ["a"]);
  link.state = "open";
  await once(socket, "data");
  assert.deepEqual(received, ["a", "b"]);
});

test("a refused NetworkLink closes both existing and new connections", async (t) => {
  const link = await echo(t);
  const socket = client(t, link);
  socket.write("a");
  await once(socket, "data");
  link.state = "refused";
  await once(socket, "close");
  await once(client(t, link), "close");
  link.state = "open";
  const next = client(t, link);
  next.write("b");
  assert.equal(String((await once(next, "data"))[0]), "b");
});
