import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { IndexByteReader, IndexByteWriter } from "./index-bytes.ts";

test("IndexByteReader reads back the output of IndexByteWriter", () => {
  const binary = fc.uint8Array({ maxLength: 100 }).map((bytes) => {
    return Buffer.from(bytes).toString("latin1");
  });
  const item = fc.oneof(fc.nat({ max: 0xffffffff }), fc.nat({ max: 300 }), binary);
  const writer = new IndexByteWriter();
  fc.assert(
    fc.property(fc.array(item, { maxLength: 50 }), (items) => {
      writer.at = 0;
      for (const each of items) {
        writer.leb(typeof each === "number" ? each : each.length);
        if (typeof each === "string") writer.binary(each);
      }
      writer.raw(Buffer.from("end"), 1, 3);
      const reader = new IndexByteReader(Buffer.from(writer.written()));
      const read = items.map((each) => {
        const number = reader.leb();
        return typeof each === "number" ? number : reader.binary(number);
      });
      assert.deepEqual(read, items);
      assert.equal(reader.binary(2), "nd");
      assert.ok(reader.isDone);
    }),
  );
});
