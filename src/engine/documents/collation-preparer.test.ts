import assert from "node:assert/strict";
import { test } from "node:test";
import { documentsDatabase } from "../../../test/support/documents-database.ts";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { makeCollation } from "../../mql/make-collation.ts";

/** The tables are shared by the process, so no other test may use this locale with this option. */
const collation = documentOf({ locale: "fo", strength: 2, numericOrdering: true });

test("the tables of an index's collation are built in the background", async (t) => {
  const { engine, documents, session, insert } = await documentsDatabase();
  t.after(() => engine.close());
  const { collations } = documents.shardParts.parts;
  const index = { key: documentOf({ s: 1 }), collation, isUnique: true };
  const created = documents.createIndexes(session.context, "b", [index]);
  assert.ok(collations.finished !== undefined);
  await Promise.all([created, collations.finished]);
  assert.equal(makeCollation(collation)?.prepare?.().next().done, true);
  await insert({ s: "Été" });
  assert.equal((await insert({ s: "éTÉ" })).failed.length, 1);
  await documents.createIndexes(session.context, "c", [index]);
  assert.equal(collations.finished, undefined);
});
