/**
 * Writes and checks documents that cover every kind of row in the documents model. The written data
 * must never change; see contents.ts.
 */
import assert from "node:assert/strict";
import { parseExtendedDocument, printExtendedJson } from "../../src/bson/extended-json.ts";
import { encodeDocument } from "../../src/bson/write.ts";
import type { BsonDocument } from "../../src/bson/types.ts";
import type { FindRequest } from "../../src/engine/documents/documents-api.ts";
import type { Engine } from "../../src/engine/engine.ts";
import { until } from "../support/until.ts";

const bucket = "people";

/** Ids and values of all types, some too long for a key. */
const rows: readonly string[] = [
  '{"_id":{"$minKey":1},"age":{"$numberDecimal":"5.00"}}',
  '{"_id":null,"age":5}',
  '{"_id":-1.5,"age":5.5}',
  '{"_id":9007199254740993,"age":null}',
  '{"_id":"ann","age":31,"tags":["a","b"],"city":"Rome"}',
  `{"_id":"${"x".repeat(2000)}","city":"${"y".repeat(2000)}"}`,
  '{"_id":{"a":1,"b":[2]},"city":"rome"}',
  '{"_id":{"$binary":{"base64":"AAH/","subType":"00"}}}',
  '{"_id":{"$oid":"65f0c0ffee0ddba11c0ffee5"},"place":[1.0,2.0]}',
  '{"_id":true}',
  '{"_id":{"$date":"2024-01-31T12:00:00Z"},"gone":{"$date":"2090-01-01T00:00:00Z"}}',
  '{"_id":{"$timestamp":{"t":1,"i":2}}}',
  '{"_id":{"$maxKey":1}}',
];

const document = (text: string): BsonDocument => parseExtendedDocument(text, { isQuery: true });

export async function writeDocuments(engine: Engine): Promise<void> {
  const { documents, documentBindings } = engine;
  const session = engine.openSession();
  documents.createBucket(session.context, bucket, { validator: document('{"age":{"$ne":-1}}') });
  const feed = documents.watch(session.context, { bucket });
  const inserted = rows.map((row) => encodeDocument(document(row)));
  await documents.insert(session.context, { bucket, documents: inserted });
  const collation = document('{"locale":"en","strength":1}');
  await documents.createIndexes(session.context, bucket, [
    { key: document('{"age":-1}') },
    { key: document('{"tags":1}'), isSparse: true },
    { key: document('{"city":1}'), collation },
    { key: document('{"gone":1}'), expireAfterSeconds: 0 },
  ]);
  const change = { bucket, isMulti: false, filter: document('{"_id":"ann"}') };
  await documents.update(session.context, { ...change, update: document('{"$inc":{"age":1}}') });
  const filter = document('{"_id":"$$event.id"}');
  const update = document('{"$set":{"size":"$$event.payload.size"}}');
  const binding = { name: "b", topic: "sizes", bucket: "sizes", filter, update, isUpsert: true };
  documentBindings.put(session.context, binding);
  await session.settled();
  await engine.events.publish({ topic: "sizes", id: "early", at: 1, payload: '{"size":1}' });
  feed.close();
}

export async function checkDocuments(engine: Engine): Promise<void> {
  const { documents } = engine;
  const session = engine.openSession();
  const find = async (request: Omit<FindRequest, "bucket">, from = bucket) => {
    const cursor = await documents.find(session.context, { bucket: from, ...request });
    const found = await cursor.next(100, 1_000_000);
    cursor.close();
    return found.map((each) => printExtendedJson(each));
  };
  const now = rows.map((row) => row.replace('"age":31', '"age":32'));
  assert.deepEqual(await find({ sort: document('{"_id":1}') }), now);
  const ann = now[4];
  const collation = document('{"locale":"en","strength":1}');
  assert.deepEqual(await find({ filter: document('{"tags":"b"}'), hint: "tags_1" }), [ann]);
  assert.deepEqual(await find({ filter: document('{"age":{"$gt":6}}'), hint: "age_-1" }), [ann]);
  const rome = { filter: document('{"city":"ROME"}'), collation, hint: "city_1" };
  assert.equal((await find(rome)).length, 2);
  const refused = { bucket, documents: [encodeDocument(document('{"age":-1}'))], isAtomic: true };
  assert.throws(() => documents.insert(session.context, refused), /failed validation/);
  const feed = documents.watch(session.context, { bucket, after: "00000000000100" });
  assert.equal((await feed.next(100, 0)).length, rows.length);
  feed.close();
  await engine.events.publish({ topic: "sizes", id: "late", at: 1, payload: '{"size":2}' });
  const explain = (): string => "The binding does not go on";
  await until(async () => (await find({}, "sizes")).length >= 2, { explain });
  const sizes = ['{"_id":"early","size":1}', '{"_id":"late","size":2}'];
  assert.deepEqual(await find({}, "sizes"), sizes);
}
