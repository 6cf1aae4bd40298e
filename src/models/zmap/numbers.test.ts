import assert from "node:assert/strict";
import { test } from "node:test";
import {
  decodeD128,
  decodeF64,
  decodeI64,
  encodeD128,
  encodeF64,
  encodeI64,
  createD128Incrementer,
  createF64Incrementer,
  createI64Incrementer,
  parseF64,
  parseI64,
} from "./numbers.ts";

const invalid = (message: string) => ({ code: "INVALID_ARGUMENT", message });

test("I64 values are little-endian; a sum beyond 64 bits is refused", () => {
  assert.deepEqual(encodeI64(1n), Buffer.from([1, 0, 0, 0, 0, 0, 0, 0]));
  for (const [delta, value] of [
    [1n, 2n ** 63n - 1n],
    [-1n, -(2n ** 63n)],
  ] as const) {
    const increment = createI64Incrementer(delta);
    assert.throws(() => increment(encodeI64(value)), /increment or decrement would overflow/);
    assert.equal(decodeI64(increment(encodeI64(value - delta))), value);
  }
  const text = Buffer.from("text");
  assert.throws(
    () => createI64Incrementer(1n)(text),
    /Invalid stored value: expected 8-byte two's-compl/,
  );
  assert.deepEqual(createI64Incrementer(-5n)(undefined), encodeI64(-5n));
});

test("decode functions name the format that a value does not have", () => {
  const value = Buffer.from("abc");
  assert.throws(
    () => decodeI64(value),
    invalid("Invalid stored value: expected 8-byte two's-complement int64"),
  );
  assert.throws(
    () => decodeF64(value),
    invalid("Invalid stored value: expected 8-byte IEEE-754 double"),
  );
  assert.throws(
    () => decodeD128(value),
    invalid("Invalid stored value: expected 16-byte Decimal128 (IEEE-754 BID)"),
  );
  assert.throws(() => createF64Incrementer(1)(value), /IEEE-754 double/);
  assert.throws(() => createD128Incrementer("1")(value), /IEEE-754 BID/);
});

test("parseI64() takes integers of 64 bits only", () => {
  assert.equal(parseI64("-9223372036854775808"), -(2n ** 63n));
  assert.equal(parseI64("+7"), 7n);
  for (const text of ["", "1.5", "9223372036854775808", "-9223372036854775809", "0x1", " 1"]) {
    assert.throws(() => parseI64(text), invalid("value is not an integer or out of range"));
  }
});

test("F64 values are finite and never minus zero", () => {
  assert.ok(Object.is(decodeF64(encodeF64(-0)), 0));
  assert.ok(Object.is(decodeF64(createF64Incrementer(-1.5)(encodeF64(1.5))), 0));
  assert.throws(() => encodeF64(parseF64("NaN")), /Invalid value: must be a finite/);
  assert.throws(
    () => createF64Incrementer(parseF64("-inf")),
    /Invalid delta: value must be a finite/,
  );
  assert.throws(() => encodeF64(parseF64("1e999")), /finite/);
  const large = encodeF64(Number.MAX_VALUE);
  assert.throws(
    () => createF64Incrementer(Number.MAX_VALUE)(large),
    invalid("Resulting value is not a finite IEEE-754 double (overflow or invalid operation)"),
  );
});

test("parseF64() rejects text that is not a number", () => {
  assert.equal(parseF64("-1.5e3"), -1500);
  for (const text of ["", "x", "1e", "0x10", "1 "]) {
    assert.throws(() => parseF64(text), invalid("value is not a valid float"));
  }
});

test("D128 increments keep the scale", () => {
  let value = encodeD128("0");
  const add = createD128Incrementer("2.5");
  for (let count = 0; count < 10; count++) value = Buffer.from(add(value));
  assert.equal(decodeD128(value), "25.0");
  assert.equal(decodeD128(createD128Incrementer("1.20")(undefined)), "1.20");
});
