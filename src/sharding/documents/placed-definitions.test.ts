import assert from "node:assert/strict";
import { test } from "node:test";
import { bucketDefinitionKey } from "../../models/documents/rows.ts";
import { PlacedDefinitions } from "./placed-definitions.ts";

test("a paused iteration of PlacedDefinitions skips the rest of a deleted namespace", () => {
  const rows = new PlacedDefinitions();
  const keys = [0, 0, 1].map((namespaceId, at) => bucketDefinitionKey(namespaceId, `b${at}`));
  for (const key of keys) rows.set(key, Buffer.alloc(1));
  const seen: string[] = [];
  for (const [key] of rows) if (seen.push(key) === 1) rows.deleteNamespace(0);
  assert.deepEqual(seen, [keys[0], keys[2]]);
  for (const key of keys) rows.set(key, undefined);
  assert.equal(rows.isEmpty, true);
});
