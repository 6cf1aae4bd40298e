import assert from "node:assert/strict";
import { test } from "node:test";
import { Crc64 } from "./crc64.ts";

test("Crc64 gives the check value of CRC-64/REDIS, also in parts", () => {
  const crc = new Crc64();
  for (const part of ["1234", "", "56789"]) crc.add(Buffer.from(part));
  assert.equal(crc.bytes.readBigUInt64LE(), 0xe9c6d914c4b8d9can);
});
