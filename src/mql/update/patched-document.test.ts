import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument, printExtendedJson } from "../../bson/extended-json.ts";
import type { RawValue } from "../../bson/read.ts";
import { encodeDocument, encodeValue } from "../../bson/write.ts";
import { parseFieldName } from "./field-name.ts";
import { PatchedDocument } from "./patched-document.ts";
import type { PatchEntry } from "./patched-document.ts";

function patched(text: string): PatchedDocument {
  return PatchedDocument.of(encodeDocument(parseExtendedDocument(text)));
}

function entryOf(
  document: PatchedDocument,
  name: string,
): PatchEntry & { readonly part: RawValue } {
  const entry = document.find(parseFieldName(name));
  assert.ok(entry?.part !== undefined);
  return entry as PatchEntry & { readonly part: RawValue };
}

test("a document is written with its changes, in the order of its fields", () => {
  const document = patched('{"a":1,"b":2,"c":3,"d":4}');
  document.replace(entryOf(document, "c"), encodeValue("new"));
  document.add("e", encodeValue(5));
  document.replace(entryOf(document, "a"), undefined);
  assert.equal(document.find(parseFieldName("a")), undefined);
  assert.equal(document.find(parseFieldName("x")), undefined);
  assert.equal(printExtendedJson(document.encode()), '{"b":2,"c":"new","d":4,"e":5}');
});

test("opening a nested value without changing it is not a change", () => {
  const document = patched('{"a":{"b":{"c":1}}}');
  const inner = document.open(entryOf(document, "a"));
  const innermost = inner.open(entryOf(inner, "b"));
  assert.equal(document.isChanged, false);
  assert.deepEqual(document.patches, []);
  innermost.add("d", encodeValue(2));
  assert.equal(document.isChanged, true);
  assert.equal(printExtendedJson(document.encode()), '{"a":{"b":{"c":1,"d":2}}}');
});

test("adding beyond the end of an array pads it with null", () => {
  const document = patched('{"a":[1]}');
  const array = document.open(entryOf(document, "a"));
  array.add("3", encodeValue(3));
  assert.equal(array.length, 4);
  array.replace(entryOf(array, "2"), encodeValue(2));
  array.append(encodeValue(4));
  assert.equal(printExtendedJson(document.encode()), '{"a":[1,null,2,3,4]}');
});

test("fields are found in a document that is searched often", () => {
  const names = Array.from({ length: 50 }, (_, at) => `f${at}`);
  const document = PatchedDocument.of(encodeDocument(new Map(names.map((name) => [name, 1]))));
  for (const name of names) document.replace(entryOf(document, name), encodeValue(name));
  const expected = encodeDocument(new Map(names.map((name) => [name, name])));
  assert.deepEqual(document.encode(), expected);
});
