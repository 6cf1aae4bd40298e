import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import fc from "fast-check";
import { rounds, testSeed } from "../../../test/support/torture.ts";
import { isCronosError } from "../../base/errors.ts";
import { readRdb } from "./read-rdb.ts";

test("readRdb() either reads an arbitrary value completely or throws INVALID_ARGUMENT", async () => {
  const byte = fc.oneof(fc.nat(4), fc.constantFrom(0x40, 0x80, 0x81, 0xc3, 0xff), fc.nat(255));
  const type = fc.oneof(fc.nat(30), fc.integer({ min: 0xf0, max: 0xff }));
  const start = fc.constantFrom("REDIS0003", "REDIS0012", "VALKEY080");
  const body = fc.array(byte, { maxLength: 60, size: "max" });
  const property = fc.asyncProperty(fc.tuple(start, type, body), async ([magic, code, bytes]) => {
    const parts = Readable.from([Buffer.from(magic), Buffer.from([code, 1, 0x6b, ...bytes])]);
    try {
      for await (const key of readRdb(parts, { wanted: 0, onOther: () => {} })) {
        if ("parts" in key) assert.ok(key.parts.length > 0);
      }
    } catch (error) {
      assert.ok(isCronosError(error, "INVALID_ARGUMENT"), String(error));
    }
  });
  await fc.assert(property, { seed: testSeed, numRuns: rounds(400, 50_000) });
});
