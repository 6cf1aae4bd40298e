import assert from "node:assert/strict";
import { test } from "node:test";
import { finishSteps } from "../../../base/steps.ts";
import { parseExtendedDocument, printExtendedValue } from "../../../bson/extended-json.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { parseBucketUpdate, toMongoUpdates } from "./bucket-update.ts";

/** Returns the updates for documents with the _id 0, 1, 2 …, formatted as "ids: update". */
function groups(update: string, filter: string, documents: readonly string[]): readonly string[] {
  const encoded = documents.map((text, _id) => {
    return encodeDocument(new Map([["_id", _id], ...parseExtendedDocument(text)]));
  });
  const query = { filter: parseExtendedDocument(filter, { isQuery: true }) };
  return finishSteps(toMongoUpdates(encoded, parseBucketUpdate(Buffer.from(update)), query)).map(
    (group) => {
      const { ids, arrayFilters, update: own } = group;
      const filters = arrayFilters === undefined ? "" : printExtendedValue(arrayFilters);
      return `${ids.join()}: ${printExtendedValue(own)}${filters}`;
    },
  );
}

test("toMongoUpdates() groups documents that need the same update", () => {
  const plain = groups('{"$set": {"a": 1}}', "{}", ["{}", '{"a": [1]}']);
  assert.deepEqual(plain, ['0,1: {"$set":{"a":1}}']);
  const documents = ['{"g": [1, 2]}', '{"g": [2]}', '{"g": 5}', "{}", '{"g": [3, 2]}'];
  assert.deepEqual(groups('{"$set": {"g.$": 0}}', '{"g": 2}', documents), [
    '0,4: {"$set":{"g.1":0}}',
    '1: {"$set":{"g.0":0}}',
  ]);
});

test("toMongoUpdates() takes several steps for many documents", () => {
  const document = encodeDocument(parseExtendedDocument('{"_id": 1, "a": {"b": 1}}'));
  const update = parseBucketUpdate(Buffer.from('{"$set": {"a.b": 2}}'));
  const documents = Array.from({ length: 2_000 }, () => document);
  assert.ok([...toMongoUpdates(documents, update, { filter: new Map() })].length > 10);
});

test("toMongoUpdates() skips paths that do not exist", () => {
  const documents = ['{"g": [1, 2]}', "{}"];
  assert.deepEqual(groups('{"$set": {"g.5": 0, "x": 1}}', "{}", documents), [
    '0: {"$set":{"x":1}}',
    '1: {"$set":{"g.5":0,"x":1}}',
  ]);
  assert.deepEqual(groups('{"$set": {"g.name": 0}}', "{}", documents.slice(0, 1)), []);
  assert.deepEqual(groups('{"$set": {"g.$[]": 0}}', "{}", documents), ['0: {"$set":{"g.$[]":0}}']);
});

test("toMongoUpdates() removes the elements that $unset selects", () => {
  const filters = '"array_filters": [{"f": {"$gt": 1}}, {"h.n": 2}]';
  assert.deepEqual(groups(`{"$unset": ["g.$[f]"], ${filters}}`, "{}", ['{"g": [1, 2]}']), [
    '0: {"$pull":{"g":{"$gt":1}}}',
  ]);
  assert.deepEqual(groups(`{"$unset": {"g.$[h]": 1}, ${filters}}`, "{}", ['{"g": [{}]}']), [
    '0: {"$pull":{"g":{"n":2}}}',
  ]);
  assert.deepEqual(groups(`{"$unset": {"g.$[h].n": 1}, ${filters}}`, "{}", ['{"g": [{}]}']), [
    '0: {"$unset":{"g.$[h].n":1}}[{"h.n":2}]',
  ]);
  assert.deepEqual(groups('{"$unset": {"g.$[]": 1}}', "{}", ['{"g": [1]}']), [
    '0: {"$pull":{"g":{"$nin":[]}}}',
  ]);
});

test("parseBucketUpdate() rejects empty and harmful updates", () => {
  const cases: readonly (readonly [update: string, message: string])[] = [
    ["", "ERR update parameter cannot be empty"],
    ["{}", "ERR update document cannot be an empty document"],
    ['{"upsert": true}', "ERR update document cannot be an empty document"],
    ['{"$set": {"_id": 1}}', "ERR _id field is immutable and cannot be modified with $set"],
    ['{"$set": {"a.$": 1}, "upsert": true}', "ERR Positional operators cannot be used with upsert"],
    ['{"$unset": [1]}', "ERR $unset expects names of fields"],
    ['{"a": 1, "array_filters": 1}', "ERR array_filters must be an array of filters"],
  ];
  for (const [update, message] of cases) {
    assert.throws(() => parseBucketUpdate(Buffer.from(update)), { message }, update);
  }
});
