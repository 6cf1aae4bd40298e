import assert from "node:assert/strict";
import { test } from "node:test";
import { decode } from "@msgpack/msgpack";
import { MsgpackWriter } from "./msgpack-writer.ts";

function hexOf(write: (writer: MsgpackWriter) => void): string {
  const writer = new MsgpackWriter();
  write(writer);
  return writer.bytes.toString("hex");
}

test("MsgpackWriter writes numbers as Go does", () => {
  const integers: readonly (readonly [number | bigint, string])[] = [
    [0, "00"],
    [127, "7f"],
    [128n, "d10080"],
    [32_768, "d200008000"],
    [2 ** 31, "d30000000080000000"],
    [2n ** 62n + 1n, "d34000000000000001"],
    [-32, "e0"],
    [-33, "d0df"],
    [-129n, "d1ff7f"],
    [-(2 ** 31), "d280000000"],
    [-(2n ** 63n), "d38000000000000000"],
  ];
  for (const [value, hex] of integers)
    assert.equal(
      hexOf((to) => to.integer(value)),
      hex,
    );
  assert.equal(
    hexOf((to) => to.float(1)),
    "cb3ff0000000000000",
  );
  assert.equal(
    hexOf((to) => to.time(-1n)),
    "c70c05ffffffffffffffff3b9ac9ff",
  );
});

test("MsgpackWriter writes texts and lists of any length", () => {
  for (const length of [0, 15, 16, 31, 32, 255, 256, 65_535, 65_536]) {
    const writer = new MsgpackWriter();
    writer.array(length + 1);
    writer.text("ä".repeat(length));
    for (let i = 0; i < length; i++) writer.boolean(true);
    const expected = ["ä".repeat(length), ...Array.from({ length }, () => true)];
    assert.deepEqual(decode(writer.bytes), expected);
  }
  const writer = new MsgpackWriter();
  writer.map(20);
  for (let i = 0; i < 20; i++) {
    writer.text(`${i}`);
    writer.null();
  }
  assert.equal(Object.keys(decode(writer.bytes) as object).length, 20);
});
