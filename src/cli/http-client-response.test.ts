import assert from "node:assert/strict";
import { IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { HttpClientResponse } from "./http-client-response.ts";

function answerOf(bytes: Buffer, encoding?: "gzip"): HttpClientResponse {
  const message = new IncomingMessage(new Socket());
  message.headers = { "content-encoding": encoding };
  for (const byte of bytes) message.push(Buffer.of(byte));
  message.push(null);
  return new HttpClientResponse(message, { shown: "db", signal: undefined, silenceMs: 0 });
}

test("HttpClientResponse reads plain and compressed lines, and rejects a truncated body", async () => {
  const plain = Buffer.from("a\nbé\nc");
  const packed = gzipSync("a\nbé\nc");
  for (const answer of [answerOf(plain), answerOf(packed, "gzip")]) {
    const found: string[] = [];
    for await (const lines of answer.lines()) found.push(...lines);
    assert.deepEqual(found, ["a", "bé", "c"]);
  }
  await assert.rejects(answerOf(packed.subarray(0, -9), "gzip").text(), /connection to db is lost/);
});
