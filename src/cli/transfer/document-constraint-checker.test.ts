import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { encodeDocument } from "../../bson/write.ts";
import { DocumentConstraintChecker } from "./document-constraint-checker.ts";

const documentOf = (value: object) => parseExtendedDocument(JSON.stringify(value));
const bytesOf = (value: object) => encodeDocument(documentOf(value));

test("DocumentConstraintChecker checks unique indexes up to its limit, then reports them as unchecked", async () => {
  const rules = new DocumentConstraintChecker({
    place: "d.c",
    options: documentOf({ collation: { locale: "en", strength: 2 } }),
    indexes: [documentOf({ key: { u: 1 }, name: "u", unique: true, sparse: true })],
    stored: () => [bytesOf({ _id: "a", u: [1, 2] })],
    keysMax: 8,
  });
  assert.equal(await rules.conflict(bytesOf({ _id: "A" })), "another document has its _id");
  assert.match(String(await rules.conflict(bytesOf({ _id: 1, u: 2 }))), /u dup key: \{ u: 2 \}/);
  for (const _id of [1, 2, 3]) {
    assert.deepEqual(rules.unchecked(), []);
    assert.equal(await rules.conflict(bytesOf({ _id })), undefined);
  }
  assert.equal(rules.unchecked().at(-1), "the unique index u of d.c (too many documents)");
});
