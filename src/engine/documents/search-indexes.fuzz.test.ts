/**
 * Checks that text and geo indexes return the same results as a scan, while reading few other
 * documents.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { BsonArray } from "../../bson/types.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { checkDocumentRows } from "../../../test/support/document-rows.ts";
import { documentsDatabase, numberedDocuments } from "../../../test/support/documents-database.ts";
import type { DocumentsDatabase } from "../../../test/support/documents-database.ts";
import { drainCursor, bson, documentOf, toPlain } from "../../../test/support/documents-fixture.ts";
import { RandomGeometry } from "../../../test/support/random-geometry.ts";
import { seeds } from "../../../test/support/torture.ts";

type Fields = Record<string, unknown>;

const bucket = "b";
const words = ["cat", "Cats", "café", "the", "Häuser", "haus", "running", "runs", "x".repeat(70)];
const shops = [1, 2, "a", null, [1, 2], [], { n: 1 }];

async function withIndexes(keys: readonly Fields[]): Promise<DocumentsDatabase> {
  const database = await documentsDatabase();
  const indexes = keys.map((key) => ({ key: documentOf(key) }));
  await database.documents.createIndexes(database.session.context, bucket, indexes);
  return database;
}

/**
 * $near must return the same sequence of distances, but equidistant documents may be in any order.
 */
async function compare({ documents, session }: DocumentsDatabase, filter: Fields): Promise<void> {
  const isNear = JSON.stringify(filter).includes("$near");
  const projection = documentOf({ _id: 1, ...(isNear && { d: { $meta: "geoNearDistance" } }) });
  const request = { bucket, filter: documentOf(filter), projection };
  const find = async (hint: Fields): Promise<readonly Fields[]> => {
    const cursor = await documents.find(session.context, { ...request, hint: documentOf(hint) });
    return (await drainCursor(cursor)) as readonly Fields[];
  };
  const indexed = await find({});
  const scanned = await find({ $natural: 1 });
  const idsOf = (found: readonly Fields[]) => found.map(({ _id }) => _id).sort();
  const shown = JSON.stringify(filter);
  assert.deepEqual(idsOf(indexed), idsOf(scanned), shown);
  assert.deepEqual(
    indexed.map(({ d }) => d),
    scanned.map(({ d }) => d),
    shown,
  );
  assert.equal(await documents.count(session.context, request), scanned.length, shown);
}

for (const seed of seeds(3, 300)) {
  test(`text and geo indexes agree with a scan, seed ${seed}`, async () => {
    const random = new RandomGeometry(new SeededRandom(seed));
    const prefix = random.pick([{}, { shop: 1 }]);
    const kinds = [{ text: "text" }, { "in.at": "2dsphere" }, { flat: "2d" }];
    const database = await withIndexes([...kinds.map((key) => ({ ...prefix, ...key })), { n: 1 }]);
    const text = () => [1, 2, 3].map(() => random.pick(words)).join(random.pick([" ", " -"]));
    const fields = (): Fields => ({
      shop: random.pick(shops),
      n: random.pick([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]),
      text: random.pick([text(), [text(), text()], 5]),
      language: random.pick(["en", "de", "none"]),
      in: random.pick([{ at: random.geometry() }, [{ at: random.point() }, { at: random.pair() }]]),
      flat: random.pick([random.pair(), random.pair(), [random.pair(), random.pair()], null]),
    });
    // Rings at the pole may cross themselves.
    const unlessInvalid = (error: Error): void => assert.match(error.message, /Loop /);
    for (const row of numberedDocuments(100, fields))
      await database.insert(row).catch(unlessInvalid);
    for (let id = 0; id < 20; id++) {
      const [name, value] = random.pick(Object.entries(fields()));
      await database.update({ _id: id }, { $set: { [name]: value } }).catch(unlessInvalid);
      await database.remove({ _id: 5 * id });
    }
    checkDocumentRows(database.session.view());
    for (let round = 0; round < 12; round++) {
      const shop = random.pick(shops);
      const others = { ...("shop" in prefix && { shop }), ...random.pick([{}, { n: 3 }]) };
      const range = { ...others, ...("shop" in prefix && random.pick([{}, { shop: { $gt: 1 } }])) };
      const $text = { $search: text(), $caseSensitive: round % 3 === 0 };
      await compare(database, { ...others, $text });
      await compare(database, { ...range, "in.at": random.sphereCondition() }).catch(unlessInvalid);
      await compare(database, { ...range, flat: random.planeCondition() });
    }
    await database.engine.close();
  });
}

test("searches read few documents, and explain names their index", async () => {
  const keys = [{ text: "text" }, { at: "2dsphere" }, { flat: "2d" }, { rare: 1 }];
  const { engine, documents, session, insert } = await withIndexes(keys);
  await insert(
    ...numberedDocuments(1_024, (id) => {
      const at = [(id % 32) / 100, Math.floor(id / 32) / 100];
      return { text: `common word${id}`, at, flat: at, rare: id % 500 === 0 };
    }),
  );
  const $geometry = { type: "Point", coordinates: [0.1, 0.1] };
  const box = {
    $geoWithin: {
      $box: [
        [0.095, 0.095],
        [0.115, 0.115],
      ],
    },
  };
  const $text = { $search: "word7 word8" };
  const cases: readonly (readonly [stages: readonly Fields[], count: number, plan: RegExp])[] = [
    [[{ $match: { $text } }], 2, /TEXT_MATCH.*text_text/],
    [[{ $match: { $or: [{ $text }, { flat: box }] } }], 6, /OR.*TEXT_MATCH.*flat_2d/],
    [[{ $match: { at: { $geoIntersects: { $geometry } } } }], 1, /IXSCAN.*at_2dsphere/],
    [[{ $geoNear: { near: $geometry, distanceField: "d", key: "at" } }], 0, /GEO_NEAR_2DSPHERE/],
    [[{ $geoNear: { near: [0, 0], distanceField: "d", query: { rare: true } } }], 3, /NEAR_2D"/],
  ];
  for (const [stages, count, plan] of cases) {
    const request = { bucket, pipeline: bson(stages) as BsonArray, isRun: count > 0 };
    const { winningPlan, ...counts } = await documents.explain(session.context, request);
    assert.match(JSON.stringify(toPlain(winningPlan)), plan);
    if (count === 0) continue;
    assert.equal(counts.documentsReturned, count);
    assert.ok((counts.documentsExamined as number) < 30, JSON.stringify([stages, counts]));
  }
  const filter = documentOf({ at: { $near: { $geometry } } });
  const nearest = { bucket, filter, limit: 5, isRun: true };
  const { documentsExamined } = await documents.explain(session.context, nearest);
  assert.ok((documentsExamined as number) < 100, `${documentsExamined} documents`);
  await engine.close();
});
