import assert from "node:assert/strict";
import { test } from "node:test";
import { decompressLzf } from "../../models/keys/rdb/rdb-input.ts";
import { RdbStreamReader } from "./rdb-bytes.ts";

function bytesOf(...parts: readonly (readonly number[])[]): RdbStreamReader {
  async function* given(): AsyncGenerator<Buffer> {
    for (const part of parts) yield Buffer.from(part);
  }
  return new RdbStreamReader(given());
}

test("RdbStreamReader reads lengths of all sizes, and integer-encoded and compressed strings", async () => {
  const lengths = bytesOf([5, 0x41], [0x02, 0x80, 0, 1, 0], [0, 0x81, 0, 0, 0, 1, 0, 0, 0, 0]);
  const read = [await lengths.length(), await lengths.length(), await lengths.length()];
  assert.deepEqual([...read, await lengths.length()], [5, 258, 65_536, 2 ** 32]);
  const texts = bytesOf([2, 0x61], [0x62, 0xc0, 0xff, 0xc1, 0, 1], [0xc3, 4, 9, 0, 0x61, 0xc0, 0]);
  assert.deepEqual([String(await texts.text()), String(await texts.text())], ["ab", "-1"]);
  assert.deepEqual(
    [String(await texts.text()), String(await texts.text())],
    ["256", "a".repeat(9)],
  );
  await assert.rejects(texts.text(), /it ends too early/);
});

test("decompressLzf() rejects out-of-range back-references and a wrong size", () => {
  assert.throws(() => decompressLzf(Buffer.from([0x20, 0x09]), 3), /a packed text is wrong/);
  assert.throws(() => decompressLzf(Buffer.from([0, 0x61]), 2), /a packed text is wrong/);
});
