import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../../bson/extended-json.ts";
import { Binary } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import {
  extractVector,
  vectorIndexDefinitionOf,
  toGenericIndexDefinition,
} from "./vector-index.ts";

const definition = { name: "v", field: "a.e", dimensions: 2, distance: "euclidean" } as const;

test("vectorIndexDefinitionOf() is the inverse of toGenericIndexDefinition()", () => {
  assert.deepEqual(vectorIndexDefinitionOf(toGenericIndexDefinition(definition)), definition);
  assert.equal(vectorIndexDefinitionOf({ name: "a_1", key: new Map([["a", 1]]) }), undefined);
  assert.throws(
    () => toGenericIndexDefinition({ ...definition, dimensions: 100_000 }),
    /at most 16384/,
  );
});

test("extractVector() reads arrays of any numbers, and packed vectors", () => {
  const read = (text: string) => {
    return extractVector(encodeDocument(parseExtendedDocument(text)), definition);
  };
  assert.deepEqual(read('{"a": {"e": [1, 2.5]}}'), Float32Array.of(1, 2.5));
  assert.deepEqual(read('{"a": {"e": [{"$numberLong": "3"}, 4.0]}}'), Float32Array.of(3, 4));
  const packed = Buffer.concat([Buffer.from([0x27, 0]), Buffer.from(Float32Array.of(5, 6).buffer)]);
  const inner = new Map<string, BsonValue>([["e", new Binary(9, packed)]]);
  const document = encodeDocument(new Map([["a", inner]]));
  assert.deepEqual(extractVector(document, definition), Float32Array.of(5, 6));
  for (const none of ["{}", '{"a": 1}', '{"a": {"e": null}}']) assert.equal(read(none), undefined);
});

test("extractVector() rejects values that are not valid vectors", () => {
  const cases: readonly (readonly [value: string, message: RegExp])[] = [
    ['"x"', /must be an array of numbers/],
    ['[1, "x"]', /must be an array of numbers/],
    ["[1]", /it has 1 dimensions, not 2/],
    ["[1, 1e300]", /must fit into 32 bits/],
    ["[0, 0]", /has no direction/],
  ];
  for (const [value, message] of cases) {
    const document = encodeDocument(parseExtendedDocument(`{"a": {"e": ${value}}}`));
    assert.throws(() => extractVector(document, { ...definition, distance: "cosine" }), message);
  }
});
