/**
 * Writes and checks collated indexes with strings that the first version of folding got wrong. The
 * written data must never change; see contents.ts.
 */
import assert from "node:assert/strict";
import type { AnyDocument, Database, Filter } from "../../src/index.ts";

export type Query = Filter<AnyDocument>;

const danish = { locale: "da", strength: 1 };
const croatian = { locale: "hr", strength: 1 };
const japanese = { locale: "ja", strength: 1 };

/** Under each collation, the strings in `equal` match `asked`, and `other` does not. */
const cases = [
  {
    collation: { locale: "en", strength: 2, numericOrdering: true },
    asked: "v1\u00ad2",
    equal: ["V1\u00ad02", "v1\u200d2"],
    other: "v12",
  },
  {
    collation: { locale: "en", strength: 2, alternate: "shifted" },
    asked: "ab",
    equal: ["a-\u00ad\u0301b", "A b"],
    other: "áb",
  },
  { collation: danish, asked: "å", equal: ["aá", "a\u0323\u030a"], other: "a\u00ada" },
  { collation: croatian, asked: "žǆ", equal: ["ždž", "ŽǄ"], other: "žd\u00adž" },
  { collation: japanese, asked: "カカア", equal: ["かゝあ", "カカー"], other: "カカ\u00adー" },
] as const;

const MEMBERS = 40;

export async function writeCollations(db: Pick<Database, "bucket">): Promise<void> {
  for (const [at, { collation, asked, equal, other }] of cases.entries()) {
    const bucket = db.bucket(`texts${at}`);
    const documentOf = (text: string, _id: number) => ({ _id, text, all: [text, "x"], copy: text });
    await bucket.insertMany([...equal, other].map(documentOf));
    await bucket.createIndex({ text: 1 }, { name: "single", collation });
    await bucket.createIndex({ all: 1, _id: -1 }, { name: "multikey", collation });
    await bucket.createIndex({ copy: 1 }, { name: "hidden", collation, hidden: true });
    const partialFilterExpression = { text: { $in: [asked] } };
    await bucket.createIndex({ copy: -1 }, { name: "partial", collation, partialFilterExpression });
  }
  const members = db.bucket("members");
  await members.createIndex({ name: 1 }, { name: "name", unique: true, collation: danish });
  await members.createIndex({ name: -1 }, { name: "bytes" });
  const names = Array.from({ length: MEMBERS }, (_, at) => `member ${at}`);
  // The first two names are equal under the collation, but used to have different index keys.
  const all = ["A\u0323\u030ase", "Åse", ...names];
  await members.insertMany(all.map((name, _id) => ({ _id, name })));
}

/** Checks the indexes without waiting, so that some queries run while they are being rebuilt. */
export async function checkCollations(db: Pick<Database, "bucket">): Promise<void> {
  await checkQueries(db);
  const members = db.bucket("members");
  for (const name of ["AASE", `MEMBER ${MEMBERS - 1}`]) {
    await assert.rejects(members.insert({ name }), { code: "ALREADY_EXISTS" });
  }
  await members.insert({ name: "new member" });
  // Creating an existing index waits until it is ready.
  await members.createIndex({ name: 1 }, { name: "name", unique: true, collation: danish });
  for (const [at, { collation }] of cases.entries()) {
    await db.bucket(`texts${at}`).createIndex({ text: 1 }, { name: "single", collation });
  }
  await checkQueries(db);
  assert.equal(await members.count(), MEMBERS + 3);
}

async function checkQueries(db: Pick<Database, "bucket">): Promise<void> {
  const idsOf = async (bucket: string, filter: Query, options: object): Promise<unknown[]> => {
    const found = await db
      .bucket(bucket)
      .find(filter, { ...options, sort: { _id: 1 } })
      .toArray();
    return found.map(({ _id }) => _id);
  };
  assert.deepEqual(await idsOf("members", { name: "åse" }, { collation: danish }), [0, 1]);
  for (const [at, { collation, asked }] of cases.entries()) {
    const queries = [
      [{ text: asked }, "single"],
      [{ all: asked }, "multikey"],
      [{ copy: asked }, { $natural: 1 }],
      [{}, "partial"],
    ] as const;
    for (const [filter, hint] of queries) {
      const ids = await idsOf(`texts${at}`, filter, { collation, hint });
      assert.deepEqual(ids, [0, 1], JSON.stringify([collation, filter, hint]));
    }
  }
}
