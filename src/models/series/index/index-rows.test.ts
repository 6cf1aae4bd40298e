import assert from "node:assert/strict";
import { test } from "node:test";
import { overlongTagKeyOrEmpty, encodeTagKeyPart, readTagKeyPart } from "./index-rows.ts";

test("readTagKeyPart reverses encodeTagKeyPart, and reports truncated parts", () => {
  for (const binary of ["", "host", "a\0b", "\0\0", "x".repeat(798)]) {
    const part = encodeTagKeyPart(binary);
    assert.deepEqual(readTagKeyPart(`..${part}rest`, 2), { bytes: binary, next: 2 + part.length });
    assert.equal(overlongTagKeyOrEmpty(binary), "");
  }
  for (const binary of ["x".repeat(799), "\0".repeat(500), `${"x".repeat(798)}\0\0`]) {
    const part = encodeTagKeyPart(binary);
    assert.ok(part.length < 850);
    assert.deepEqual(readTagKeyPart(`..${part}rest`, 2), {
      bytes: undefined,
      next: 2 + part.length,
    });
    assert.equal(overlongTagKeyOrEmpty(binary), binary);
  }
});
