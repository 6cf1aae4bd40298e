import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeLatin1, SHORT_STRING_LENGTH_MAX } from "./buffer-view.ts";

test("decodeLatin1() agrees with toString() for short and long strings", () => {
  const bytes = Buffer.from(Array.from({ length: 300 }, (_, at) => at & 0xff));
  for (let start = 0; start < 256; start += 15) {
    for (let end = start; end <= start + SHORT_STRING_LENGTH_MAX + 1; end++)
      assert.equal(decodeLatin1(bytes, start, end), bytes.toString("latin1", start, end));
  }
});
