/**
 * Checks that random values round-trip through the key encodings, and that keys sort like the
 * values.
 */
import fc from "fast-check";
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  keyAfterPrefix,
  encodeKeyBytes,
  keyFromBytes,
  encodeKeyText,
  keyToBytes,
  encodeKeyU16,
  encodeKeyU32,
  encodeKeyU48,
  KEY_U48_MAX,
  readKeyBytes,
  readKeyText,
  readKeyU16,
  readKeyU32,
  readKeyU48,
} from "./key.ts";
import type { Key } from "./key.ts";

interface IntegerPart {
  readonly name: string;
  readonly max: number;
  readonly write: (value: number) => Key;
  readonly read: (key: Key, at: number) => number;
}

const integerParts: readonly IntegerPart[] = [
  { name: "encodeKeyU16", max: 0xffff, write: encodeKeyU16, read: readKeyU16 },
  { name: "encodeKeyU32", max: 0xffffffff, write: encodeKeyU32, read: readKeyU32 },
  { name: "encodeKeyU48", max: KEY_U48_MAX, write: encodeKeyU48, read: readKeyU48 },
];

/** Generates bytes with a bias toward the escape and terminator bytes of the key encoding. */
const byte = fc.oneof(fc.constantFrom(0, 1, 254, 255), fc.integer({ min: 0, max: 255 }));
const bytes = fc.array(byte, { maxLength: 8 }).map((each) => keyFromBytes(Uint8Array.from(each)));
const text = fc.string({ unit: "grapheme", maxLength: 8 });

function order(a: number | string, b: number | string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

for (const { name, max, write, read } of integerParts) {
  const value = fc.integer({ min: 0, max });
  test(`${name}() keeps value and order`, () => {
    fc.assert(
      fc.property(value, value, bytes, (a, b, before) => {
        assert.equal(read(before + write(a) + before, before.length), a);
        assert.equal(order(write(a), write(b)), order(a, b));
      }),
    );
  });
}

test("encodeKeyBytes() keeps value and order whatever follows", () => {
  fc.assert(
    fc.property(bytes, bytes, bytes, bytes, (a, b, afterA, afterB) => {
      assert.deepEqual(readKeyBytes(afterA + encodeKeyBytes(a) + afterB, afterA.length), {
        bytes: a,
        next: afterA.length + encodeKeyBytes(a).length,
      });
      if (a !== b)
        assert.equal(order(encodeKeyBytes(a) + afterA, encodeKeyBytes(b) + afterB), order(a, b));
    }),
  );
});

test("encodeKeyText() keeps text, and orders it by its UTF-8 bytes", () => {
  fc.assert(
    fc.property(text, text, bytes, (a, b, after) => {
      assert.equal(readKeyText(encodeKeyText(a) + after, 0).text, a);
      const expected = Buffer.compare(Buffer.from(a, "utf8"), Buffer.from(b, "utf8"));
      assert.equal(order(encodeKeyText(a), encodeKeyText(b)), expected);
    }),
  );
});

test("keyAfterPrefix() returns the end of the range of keys with the prefix", () => {
  fc.assert(
    fc.property(bytes, bytes, (prefix, key) => {
      const end = keyAfterPrefix(prefix);
      const isInRange = key >= prefix && (end === undefined || key < end);
      assert.equal(isInRange, key.startsWith(prefix));
      assert.ok(end === undefined || prefix + key < end);
    }),
  );
});

test("keyFromBytes() undoes keyToBytes(), and key order is byte order", () => {
  fc.assert(
    fc.property(bytes, bytes, (a, b) => {
      assert.equal(keyFromBytes(keyToBytes(a)), a);
      assert.equal(order(a, b), Buffer.compare(keyToBytes(a), keyToBytes(b)));
    }),
  );
});
