import assert from "node:assert/strict";
import { test } from "node:test";
import { repairRow } from "./repair-row.ts";
import { RowCodec } from "./row-codec.ts";

test("repairRow() restores any row that has one wrong byte", () => {
  const key = "K\x01\0\0\0\0balance";
  const value = Buffer.from("a value of some length");
  const sound = new RowCodec("file").store(key, value);
  for (let at = 0; at < sound.length; at++) {
    const stored = Buffer.from(sound);
    stored[at] = (stored[at] ?? 0) ^ 0x55;
    assert.deepEqual(repairRow({ key, stored }), { key, value });
  }
  for (let at = 0; at < key.length; at++) {
    const wrong = `${key.slice(0, at)}#${key.slice(at + 1)}`;
    assert.deepEqual(repairRow({ key: wrong, stored: sound }), { key, value });
  }
  assert.equal(repairRow({ key, stored: Buffer.alloc(26) }), undefined);
  assert.equal(repairRow({ key, stored: Buffer.alloc(3) }), undefined);
});
