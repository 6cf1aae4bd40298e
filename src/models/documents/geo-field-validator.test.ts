import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { encodeDocument } from "../../bson/write.ts";
import { mongoCodeOf } from "../../mql/mql-error.ts";
import type { Index } from "./bucket.ts";
import { GeoFieldValidator } from "./geo-field-validator.ts";

function codeOf(kind: string, place: string, others = "{}"): number | undefined {
  const index = { key: new Map([["at", kind]]), others: parseExtendedDocument(others) };
  const document = encodeDocument(parseExtendedDocument(`{"_id": 1, "at": ${place}}`));
  try {
    for (const check of GeoFieldValidator.of([index as unknown as Index])) check.check(document);
    return undefined;
  } catch (error) {
    return mongoCodeOf(error);
  }
}

const point = (coordinates: string): string => `{"type": "Point", "coordinates": ${coordinates}}`;

test("a 2dsphere index rejects values that are not valid locations on earth", () => {
  for (const place of ["null", "[]", "{}", "[5, 6]", point("[5, 6]"), `[${point("[5, 6]")}]`]) {
    assert.equal(codeOf("2dsphere", place), undefined, place);
  }
  for (const place of [`"x"`, "5", "[1]", "[300, 1]", point("[300, 1]"), point("[]")]) {
    assert.equal(codeOf("2dsphere", place), 16755, place);
  }
});

test("a 2d index rejects points outside its bounds", () => {
  for (const place of [`"x"`, "[]", "[5, 6]", `{"x": 1, "y": 2}`, "[[1, 2], [3, 4]]"]) {
    assert.equal(codeOf("2d", place), undefined, place);
  }
  assert.equal(codeOf("2d", "[200, 1]"), 13027);
  assert.equal(codeOf("2d", "[200, 1]", `{"min": 0, "max": 1024}`), undefined);
  assert.deepEqual([codeOf("2d", "[1]"), codeOf("2d", point("[1, 2]"))], [13068, 16804]);
});
