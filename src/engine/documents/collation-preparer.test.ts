import assert from "node:assert/strict";
import { test } from "node:test";
import { documentsDatabase } from "../../../test/support/documents-database.ts";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";
import { makeCollation } from "../../mql/make-collation.ts";
import { missingTablesOf } from "./collation-preparer.ts";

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

test("so are the tables of a bucket's default collation", async (t) => {
  const { engine, documents, session } = await documentsDatabase();
  t.after(() => engine.close());
  const own = documentOf({ locale: "kl", numericOrdering: true });
  await documents.createBucket(session.context, "b", { collation: own });
  await documents.shardParts.parts.collations.finished;
  assert.equal(missingTablesOf(own), undefined);
});

test("a request builds the tables of its collation in slices, outside of its time limit", async (t) => {
  const { engine, documents, session, insert } = await documentsDatabase(new TickingClock());
  t.after(() => engine.close());
  await insert({ s: "Été" }, { s: "Eté" });
  const own = documentOf({ locale: "se", strength: 2, numericOrdering: true });
  const request = { bucket: "b", filter: documentOf({ s: "éTÉ" }), collation: own, maxTimeMs: 50 };
  const counted = documents.count(session.context, request);
  await new Promise((resolve) => setImmediate(resolve));
  assert.notEqual(missingTablesOf(own), undefined);
  assert.equal(await counted, 1);
  assert.equal(missingTablesOf(own), undefined);
});
