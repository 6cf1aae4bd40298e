import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { AddressInfo, Socket } from "node:net";
import { test } from "node:test";
import { startLinkedNodes } from "../../test/support/linked-nodes.ts";
import { sentBytesOf } from "./sent-bytes.ts";

test("sentBytesOf() grows in the middle of one large write", async (t) => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const [socket] = (await once(server, "connection")) as [Socket];
  t.after(() => server.close());
  const bytes = 48 * 2 ** 20;
  socket.end(Buffer.alloc(bytes));
  const seen = new Set<number>();
  client.on("data", () => socket.writableLength === bytes && seen.add(sentBytesOf(socket)));
  await once(client, "close");
  assert.ok(seen.size > 1 && Math.min(...seen) > 0 && Math.max(...seen) <= bytes);
});

test("sentBytesOf() grows in the middle of a write to a forwarded connection", async () => {
  const { clock, openOne } = startLinkedNodes();
  const { near } = await openOne();
  const bytes = 4 * 2 ** 20;
  near.write(Buffer.alloc(bytes));
  const atFirst = sentBytesOf(near);
  await clock.advance(100);
  assert.ok(atFirst < sentBytesOf(near) && sentBytesOf(near) < bytes);
});
