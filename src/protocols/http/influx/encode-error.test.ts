import assert from "node:assert/strict";
import { test } from "node:test";
import { decode } from "@msgpack/msgpack";
import { errorBody } from "./encode-error.ts";

test("errorBody() encodes an error in each response format", () => {
  const text = 'no "x" > 1';
  const msgpack = errorBody(text, "application/x-msgpack").body;
  assert.deepEqual(decode(Buffer.from(msgpack)), { error: text });
  assert.equal(errorBody(text, "text/csv").body, 'error\n"no ""x"" > 1"\n');
  const json = String.raw`{"error":"no \"x\" \u003e 1"}`;
  assert.equal(errorBody(text, "application/json").body, `${json}\n`);
});
