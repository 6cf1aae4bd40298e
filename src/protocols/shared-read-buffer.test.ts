import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { AddressInfo, Socket } from "node:net";
import { test } from "node:test";
import { useSharedReadBuffer } from "./shared-read-buffer.ts";

test("useSharedReadBuffer() keeps the bytes of sockets apart, also through pauses", async (t) => {
  const changed: boolean[] = [];
  const server = createServer({ allowHalfOpen: true }, (socket: Socket) => {
    changed.push(useSharedReadBuffer(socket));
    const chunks: Buffer[] = [];
    socket.on("data", (chunk) => {
      if (chunks.push(chunk) % 3 > 0) return;
      socket.pause();
      setImmediate(() => socket.resume());
    });
    socket.on("end", () => socket.end(Buffer.concat(chunks)));
  });
  t.after(() => server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  await Promise.all(
    ["abcdefg", "12345"].map(async (pattern) => {
      const sent = Buffer.alloc(2_000_000, pattern);
      const client = connect((server.address() as AddressInfo).port, "127.0.0.1").end(sent);
      assert.ok(Buffer.concat(await client.toArray()).equals(sent));
    }),
  );
  assert.deepEqual(changed, [true, true]);
});
