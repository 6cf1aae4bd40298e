import assert from "node:assert/strict";
import { test } from "node:test";
import { bucketScenario } from "../../../../test/support/bucket-client.ts";
import { readDocument } from "../../../bson/read.ts";
import { ObjectId } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import {
  parseDocumentArgument,
  parseDocumentToInsert,
  parseDocumentOrArray,
} from "./document-forms.ts";

const id = "65f0a1b2c3d4e5f601234567";

test("parseDocumentArgument() understands BSON and JSON", () => {
  const document = new Map([["a", 1]]);
  assert.deepEqual(parseDocumentArgument(encodeDocument(document), "Filter"), document);
  assert.deepEqual(parseDocumentArgument(Buffer.from('{"a": 1}'), "Filter"), document);
  assert.throws(
    () => parseDocumentArgument(Buffer.from("[1]"), "Filter"),
    /Filter must be an object/,
  );
  assert.throws(
    () => parseDocumentArgument(Buffer.from([0xff]), "Filter"),
    /Filter must be JSON in UTF-8/,
  );
});

test("parseDocumentArgument() checks BSON", () => {
  const damaged = encodeDocument(new Map([["a", "text"]]));
  damaged[4] = 0x55;
  assert.throws(() => parseDocumentArgument(damaged, "Filter"));
});

test("parseDocumentOrArray() treats a document with the keys 0, 1, 2 as an array", () => {
  assert.deepEqual(parseDocumentOrArray(Buffer.from("[1, 2]"), "Pipeline"), [1, 2]);
  assert.deepEqual(
    parseDocumentOrArray(
      encodeDocument(
        new Map([
          ["0", 1],
          ["1", 2],
        ]),
      ),
      "Pipeline",
    ),
    [1, 2],
  );
  assert.throws(
    () => parseDocumentOrArray(Buffer.from("5"), "Pipeline"),
    /an object or an array, not 5/,
  );
});

test("parseDocumentToInsert() converts a hexadecimal _id to an ObjectId, and keeps any other _id", () => {
  for (const given of [Buffer.from(`{"_id": "${id}"}`), encodeDocument(new Map([["_id", id]]))]) {
    assert.deepEqual(readDocument(parseDocumentToInsert(given)).get("_id"), new ObjectId(id));
  }
  for (const given of [Buffer.from('{"_id": 5}'), encodeDocument(new Map([["_id", 5]]))]) {
    assert.equal(readDocument(parseDocumentToInsert(given)).get("_id"), 5);
  }
});

bucketScenario("replies have the form that the connection has chosen", async ({ connection }) => {
  const bytes = encodeDocument(new Map([["_id", new ObjectId(id)]])).toString("latin1");
  const raw = Buffer.from(id, "hex").toString("latin1");
  await connection.check("SESSION.ATTRIBUTE SET object_id_format bytes", "+OK\r\n");
  await connection.check(["BUCKET.INSERT", "b", "DOCS", bytes], `*1\r\n$12\r\n${raw}\r\n`);
  await connection.check("SESSION.ATTRIBUTE SET reply_type bson", "+OK\r\n");
  connection.ask(["BUCKET.QUERY", "b", "{}"]);
  const reply = await connection.match(/exhausted\r\n#t\r\n$/);
  assert.ok(reply.includes(`*1\r\n$${bytes.length}\r\n${bytes}\r\n`));
});
