import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { readU32, readU48, writeU48 } from "./little-endian.ts";

const someBytes = fc.uint8Array({ maxLength: 10 }).map((bytes) => Buffer.from(bytes));
const aPosition = fc.integer({ min: -6, max: 10 });
const aValue = fc.oneof(
  fc.integer({ min: 0, max: 2 ** 48 - 1 }),
  fc.constantFrom(-1, 2 ** 31, 2 ** 32 - 1, 2 ** 32, 2 ** 48 - 1, 2 ** 48, Infinity, Number.NaN),
);

/** Returns the result, or the name of the error. */
function outcomeOf(run: () => unknown): unknown {
  try {
    return run();
  } catch (error) {
    return (error as Error).name;
  }
}

test("readU32() and readU48() return and throw what Buffer's methods do", () => {
  const property = fc.property(someBytes, aPosition, (bytes, at) => {
    const ours = [() => readU32(bytes, at), () => readU48(bytes, at)];
    const theirs = [() => bytes.readUInt32LE(at), () => bytes.readUIntLE(at, 6)];
    assert.deepEqual(ours.map(outcomeOf), theirs.map(outcomeOf));
  });
  fc.assert(property, { numRuns: 1_000 });
});

test("writeU48() writes and throws what Buffer's method does", () => {
  const property = fc.property(someBytes, aValue, aPosition, (bytes, value, at) => {
    const ours = Buffer.from(bytes);
    const theirs = Buffer.from(bytes);
    assert.equal(
      outcomeOf(() => writeU48(ours, value, at)),
      outcomeOf(() => void theirs.writeUIntLE(value, at, 6)),
    );
    assert.deepEqual(ours, theirs);
  });
  fc.assert(property, { numRuns: 1_000 });
});
