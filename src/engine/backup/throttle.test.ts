import assert from "node:assert/strict";
import { test } from "node:test";
import { throttleChunks } from "./throttle.ts";

test("throttleChunks() yields all chunks at no more than 200 KiB per millisecond", async () => {
  let nowMs = 0;
  const clock = {
    monotonic: () => nowMs,
    after: (ms: number, fire: () => void) => {
      nowMs += ms;
      fire();
      return { cancel: () => {} };
    },
  };
  async function* chunks(): AsyncGenerator<Uint8Array, void> {
    for (let n = 0; n < 1000; n++) yield Buffer.alloc(64 * 1024);
  }
  let bytes = 0;
  for await (const chunk of throttleChunks(chunks(), clock)) bytes += chunk.length;
  assert.equal(bytes, 1000 * 64 * 1024);
  assert.ok(nowMs > 310 && nowMs <= 320, `${nowMs} ms`);
});
