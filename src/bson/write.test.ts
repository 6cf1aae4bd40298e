import assert from "node:assert/strict";
import { test } from "node:test";
import { bson, documentOf } from "../../test/support/documents-fixture.ts";
import { ElementCursor, findElement, readDocument, readValue } from "./read.ts";
import { BsonRegex } from "./types.ts";
import { BsonWriter, encodeDocument, encodeValue, buildBsonDocument } from "./write.ts";

test("BsonWriter builds documents from values and from parts of other documents", () => {
  const source = encodeDocument(documentOf({ a: 1, b: { c: "x" }, d: 3 }));
  const writer = new BsonWriter();
  writer.field("first", "é\u{1f600}");
  writer.rawField("second", findElement(source, 0, Buffer.from("b")) ?? assert.fail());
  const elements = new ElementCursor(source, 0);
  elements.next();
  writer.element(elements);
  writer.beginArray("list");
  writer.field("0", 5);
  writer.beginDocument("1");
  writer.end();
  writer.end();
  const expected = { first: "é\u{1f600}", second: { c: "x" }, a: 1, list: [5, {}] };
  assert.deepEqual(writer.finish(), encodeDocument(documentOf(expected)));
  assert.deepEqual(writer.finish(), Buffer.from([5, 0, 0, 0, 0]));
});

test("finished documents are not overwritten when the writer is reused", () => {
  const documents = [1, 300, 700, 5_000, 10].map((length) => documentOf({ a: "x".repeat(length) }));
  const bytes = documents.map(encodeDocument);
  for (const [at, each] of bytes.entries()) assert.deepEqual(readDocument(each), documents[at]);
});

test("buildBsonDocument() resets the writer after an error", () => {
  const fail = (): void => {
    buildBsonDocument((writer) => {
      writer.beginDocument("a");
      throw new Error("no");
    });
  };
  assert.throws(fail, /no/);
  assert.deepEqual(readDocument(encodeDocument(documentOf({ b: 1 }))), documentOf({ b: 1 }));
});

test("encodeValue() converts any value to a RawValue", () => {
  for (const value of [5, "x", null, bson([1, { a: 2 }])]) {
    assert.deepEqual(readValue(encodeValue(value)), value);
  }
});

test("names with a zero byte are refused", () => {
  for (const name of ["a\0b", `${"x".repeat(50)}\0`]) {
    assert.throws(() => encodeDocument(documentOf({ [name]: 1 })), /must not contain a zero byte/);
  }
  assert.throws(() => encodeDocument(documentOf({ a: new BsonRegex("\0", "") })), /zero byte/);
  assert.equal(readDocument(encodeDocument(documentOf({ a: "x\0" }))).get("a"), "x\0");
});

test("item() writes the same bytes as field() with the index as the name", () => {
  for (const place of [0, 9, 10, 99, 100, 1_234_567]) {
    const expected = buildBsonDocument((writer) => writer.field(String(place), "x"));
    assert.deepEqual(
      buildBsonDocument((writer) => writer.item(place, "x")),
      expected,
    );
  }
});
