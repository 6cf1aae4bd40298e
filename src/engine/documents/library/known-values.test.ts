import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { BSON } from "mongodb";
import { decodeBsonToPlainObject } from "./read-plain.ts";
import { Decimal128, ObjectId } from "./values.ts";
import { encodeArgumentsAsBson } from "./write-plain.ts";

const hex = "0123456789abcdef01234567";

test("values of the bson package's classes are encoded to the same bytes", () => {
  const document = {
    objectId: new BSON.ObjectId(hex),
    decimal: BSON.Decimal128.fromString("12.50"),
    int32: new BSON.Int32(5),
    double: new BSON.Double(5),
    long: BSON.Long.fromBigInt(-5n),
    uuid: new BSON.UUID("5f0c1e00-0000-4000-8000-000000000001"),
    binary: new BSON.Binary(Buffer.from([1, 2]), 128),
    timestamp: new BSON.Timestamp({ t: 2 ** 31, i: 5 }),
    regex: new BSON.BSONRegExp("a", "ix"),
    symbol: new BSON.BSONSymbol("s"),
    min: new BSON.MinKey(),
    max: new BSON.MaxKey(),
    code: new BSON.Code("f()"),
    ref: new BSON.DBRef("orders", new BSON.ObjectId(hex), "shop"),
  };
  const bytes = encodeArgumentsAsBson("f()", document);
  assert.deepEqual(bytes, Buffer.from(BSON.serialize(document)));
  // A document that was read can be written back, and only the types of numbers may change.
  const plain = decodeBsonToPlainObject(bytes);
  assert.deepEqual([plain["double"], plain["int32"], plain["long"]], [5, 5, -5]);
  const again = { ...plain, double: document.double, int32: document.int32, long: document.long };
  assert.deepEqual(encodeArgumentsAsBson("f()", again), bytes);
});

test("ObjectId compares by its digits, and rejects invalid input", () => {
  const id = new ObjectId(hex.toUpperCase());
  assert.equal(String(id), hex);
  assert.equal(JSON.stringify({ id }), `{"id":"${hex}"}`);
  for (const same of [new ObjectId(hex), hex.toUpperCase(), new BSON.ObjectId(hex)]) {
    assert.equal(id.equals(same), true);
  }
  for (const other of [new ObjectId("0".repeat(24)), "", null, undefined, {}, 5]) {
    assert.equal(id.equals(other), false);
  }
  for (const wrong of ["", "xyz", hex.slice(1), `${hex}0`, 5, undefined]) {
    assert.throws(() => new ObjectId(wrong as string), /expected 24 hexadecimal digits$/);
  }
});

test("Decimal128 prints the string that it was created from", () => {
  for (const text of ["12.50", "-0.1", "1E+100", "NaN"]) {
    assert.equal(String(new Decimal128(text)), text);
  }
  for (const wrong of ["", "twelve", Buffer.alloc(5)]) {
    assert.throws(() => new Decimal128(wrong), /expected the text of a number/);
  }
});

test("values print as constructor calls, and ids have the method of the `bson` package", () => {
  const id = new ObjectId("65f0a1b2c3d4e5f601234567");
  assert.equal(id.toHexString(), id.hex);
  const shown = '{ id: new ObjectId("65f0a1b2c3d4e5f601234567"), n: new Decimal128("12.50") }';
  assert.equal(inspect({ id, n: new Decimal128("12.50") }, { breakLength: Infinity }), shown);
});
