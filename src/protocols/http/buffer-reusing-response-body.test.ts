import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, get } from "node:http";
import type { IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { until } from "../../../test/support/until.ts";
import { BufferReusingResponseBody } from "./buffer-reusing-response-body.ts";

const MB = 1024 * 1024;

async function answerOf(t: TestContext, chunks: AsyncIterable<Uint8Array>, patienceMs?: number) {
  const body = new BufferReusingResponseBody(chunks);
  const server = createServer((_, response) => void body.writeTo(response, patienceMs));
  const requested = once(server, "request") as Promise<[IncomingMessage]>;
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  const answer = await new Promise<IncomingMessage>((resolve) => {
    get({ host: "127.0.0.1", port, agent: false }, resolve);
  });
  const [{ socket }] = await requested;
  /** Resolves when the socket's send buffer is full and the server is waiting to write a chunk. */
  const stalled = () => until(() => socket.writableLength > 0);
  return { answer, stalled };
}

async function* refilled(count: number, onEnd = (): void => {}): AsyncGenerator<Uint8Array> {
  const chunk = Buffer.alloc(MB);
  try {
    for (let n = 0; n < count; n++) yield chunk.fill(n);
  } finally {
    onEnd();
  }
}

test("BufferReusingResponseBody sends each chunk intact to a slow client", async (t) => {
  const { answer, stalled } = await answerOf(t, refilled(24));
  await stalled();
  const expected = Buffer.concat(Array.from({ length: 24 }, (_, n) => Buffer.alloc(MB, n)));
  assert.ok(expected.equals(await buffer(answer)));
});

for (const manner of ["leaves", "takes nothing"]) {
  test(`BufferReusingResponseBody ends its source when the client ${manner}`, async (t) => {
    let onEnd = (): void => {};
    const ended = new Promise<string>((resolve) => (onEnd = () => resolve("ended")));
    const patienceMs = manner === "leaves" ? undefined : 500;
    const { answer, stalled } = await answerOf(t, refilled(Infinity, onEnd), patienceMs);
    answer.on("error", () => {});
    if (manner === "leaves") await stalled().then(() => answer.destroy());
    assert.equal(await ended, "ended");
    answer.destroy();
  });
}

test("BufferReusingResponseBody aborts the response if its source fails", async (t) => {
  async function* failing(): AsyncGenerator<Uint8Array> {
    yield* refilled(1);
    throw new Error("broken");
  }
  const { answer } = await answerOf(t, failing());
  await assert.rejects(buffer(answer), { code: "ECONNRESET" });
});
