import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import type { AddressInfo, Socket } from "node:net";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import fc from "fast-check";
import { rounds, testSeed } from "../../../test/support/torture.ts";
import { PipelinedRespClient } from "./pipelined-resp-client.ts";
import type { RespReply } from "../resp-reply-parser.ts";

const { reply } = fc.letrec<{ reply: RespReply }>((tie) => ({
  reply: fc.oneof(
    { maxDepth: 3 },
    fc.oneof(fc.constant(null), fc.integer()),
    fc.string({ unit: fc.constantFrom(..."\r\n$*1") }).map((text) => Buffer.from(text)),
    fc.array(tie("reply"), { maxLength: 3 }),
  ),
}));

function encoded(value: RespReply): string {
  if (Array.isArray(value)) return `*${value.length}\r\n${value.map(encoded).join("")}`;
  if (Buffer.isBuffer(value)) return `$${value.length}\r\n${value}\r\n`;
  return value === null ? "$-1\r\n" : `:${Number(value)}\r\n`;
}

test("PipelinedRespClient reads nested replies in parts of any size", async (t) => {
  const server = createServer({ noDelay: true }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const accepted = once(server, "connection");
  const { port } = server.address() as AddressInfo;
  const link = await PipelinedRespClient.open({ host: "127.0.0.1", port });
  const [socket] = (await accepted) as [Socket];
  socket.on("error", () => {}).resume();
  t.after(() => {
    link.close();
    server.close();
  });
  const replies = fc.array(reply, { minLength: 1, maxLength: 3 });
  const property = fc.asyncProperty(replies, fc.integer({ min: 1, max: 20 }), async (all, size) => {
    const found = link.run(all.map(() => ["PING"]));
    const text = all.map(encoded).join("");
    for (let at = 0; at < text.length; at += size) {
      socket.write(text.slice(at, at + size));
      await nextTurn();
    }
    assert.deepEqual(await found, all);
  });
  await fc.assert(property, { seed: testSeed, numRuns: rounds(60, 5_000) });
});
