import assert from "node:assert/strict";
import { test } from "node:test";
import { decode } from "@msgpack/msgpack";
import { encodeErrorBody } from "./encode-error.ts";

test("encodeErrorBody() encodes an error in each response format", () => {
  const text = 'no "x" > 1';
  const msgpack = encodeErrorBody(text, "application/x-msgpack").body;
  assert.deepEqual(decode(Buffer.from(msgpack)), { error: text });
  assert.equal(encodeErrorBody(text, "text/csv").body, 'error\n"no ""x"" > 1"\n');
  const json = String.raw`{"error":"no \"x\" \u003e 1"}`;
  assert.equal(encodeErrorBody(text, "application/json").body, `${json}\n`);
});
