import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { documentsDatabase, numberedDocuments } from "../../../test/support/documents-database.ts";
import { reportSeedOnFailure, seeds } from "../../../test/support/torture.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { BucketCatalog } from "../../models/documents/catalog.ts";

const [seed = 0] = seeds(1);
const SIZE = 20;

const idsOf = (rows: readonly unknown[]) => rows.map((row) => (row as { _id: unknown })._id);

/** Opens a bucket whose ids are very uneven: dense numbers, growing gaps and similar strings. */
async function fixture(t: TestContext) {
  const db = await documentsDatabase(undefined, undefined, new SeededRandom(seed));
  t.after(() => db.engine.close());
  await db.insert(
    ...numberedDocuments(400),
    ...numberedDocuments(200, (at) => ({ _id: 1_000 * 1.5 ** at })),
    ...numberedDocuments(400, (at) => ({ _id: `${"x".repeat(at % 50)}${at}` })),
  );
  await db.session.settled();
  const sample = async (size = SIZE) => idsOf(await db.aggregate({ $sample: { size } }));
  return { ...db, sample, examined: db.documents.shardParts.parts.use.examined };
}

/** Draws each document 5 times on average, and applies a chi-squared test to the counts. */
async function assertUniform(db: Awaited<ReturnType<typeof fixture>>): Promise<void> {
  const counts = new Map(idsOf(await db.find()).map((id) => [id, 0]));
  const rounds = Math.ceil(counts.size / 4);
  const before = { ...db.examined };
  for (let round = 0; round < rounds; round++) {
    const ids = await db.sample();
    assert.deepEqual([ids.length, new Set(ids).size], [SIZE, SIZE]);
    for (const id of ids) counts.set(id, (counts.get(id) ?? assert.fail("deleted")) + 1);
  }
  const draws = rounds * SIZE;
  const mean = draws / counts.size;
  assert.equal(db.examined.documents - before.documents, draws);
  assert.ok(db.examined.keys - before.keys < 40 * draws);
  const chiSquared = [...counts.values()].reduce((sum, n) => sum + (n - mean) ** 2 / mean, 0);
  const deviations = (chiSquared - counts.size) / Math.sqrt(2 * counts.size);
  assert.ok(deviations < 6, `chi-squared is ${deviations} standard deviations too high`);
}

test("$sample reads only its results and is uniform, also after inserts and deletes", async (t) => {
  const db = await fixture(t);
  await reportSeedOnFailure(seed, async () => {
    await assertUniform(db);
    // These writes keep the count, and are too few for a rebuild of the table.
    await db.remove({ _id: { $gte: 100, $lt: 220 } });
    await db.insert(...numberedDocuments(60, (at) => ({ _id: -1 - at })));
    db.session.begin();
    await db.insert(...numberedDocuments(60, (at) => ({ _id: `z${at}` })));
    await db.session.commit(db.session.transaction ?? assert.fail());
    await db.session.settled();
    await assertUniform(db);
    await db.remove({ _id: { $type: "number" } });
    await db.insert(...numberedDocuments(600, (at) => ({ _id: `zz${at}` })));
    await db.session.settled();
    await assertUniform(db);
  });
});

test("$sample sees the writes of its transaction, and a large one returns everything", async (t) => {
  const db = await fixture(t);
  await db.sample();
  assert.equal(new Set(await db.sample(2_000)).size, 1_000);
  db.session.begin();
  await db.remove();
  await db.insert(...numberedDocuments(1_000, (at) => ({ _id: -1 - at })));
  const ids = await db.sample();
  assert.equal(ids.filter((id) => Number(id) < 0).length, SIZE);
});

test("documents that are inserted while the table is built can be drawn", async (t) => {
  const db = await fixture(t);
  const { sampler } = db.documents.shardParts.parts;
  const { context } = db.session;
  const [bucket = assert.fail()] = new BucketCatalog().list(context.view());
  const reading = { view: context.view(), bucketId: bucket.id, counts: db.examined };
  const abandoned = sampler.draw(context, reading, 1);
  assert.equal(abandoned.next().done, false);
  abandoned.return(undefined);
  const building = sampler.draw(context, reading, 1);
  assert.equal(building.next().done, false);
  await db.remove({ _id: { $lt: 100 } });
  await db.insert(...numberedDocuments(100, (at) => ({ _id: `z${at}` })));
  await db.session.settled();
  while (building.next().done !== true);
  await reportSeedOnFailure(seed, () => assertUniform(db));
});
