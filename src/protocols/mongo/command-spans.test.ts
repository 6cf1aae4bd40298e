import assert from "node:assert/strict";
import { test } from "node:test";
import { MongoClient } from "mongodb";
import { spanErrorType, RecordedSpans } from "../../../test/support/recorded-spans.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";

test("each command has a span, with its collection and without its documents", async (t) => {
  const spans = new RecordedSpans(t);
  const { mongo } = await startInProcessServer(t, { "mongo-addr": "127.0.0.1:0" });
  await using client = new MongoClient(`mongodb://${mongo}/?directConnection=true`);
  const db = client.db("shop");
  const users = db.collection<{ _id: string }>("users");
  await users.insertOne({ _id: "secret" });
  await assert.rejects(users.insertOne({ _id: "secret" }));
  await assert.rejects(users.findOne({ _id: { $in: "secret" as never } }));
  await assert.rejects(db.command({ secret: 1 }));
  await db.command({ usersInfo: "secret" });
  const insert = await spans.ended("insert users");
  assert.match(spans.tree(insert), /^insert users\(log append\(log sync\)/);
  assert.deepEqual(insert.attributes, {
    "db.system.name": "cronosdb",
    "db.operation.name": "insert",
    "db.namespace": "shop",
    "db.collection.name": "users",
    "network.protocol.name": "mongodb",
    "client.address": "127.0.0.1",
  });
  const duplicate = await spans.ended("insert users", 2);
  assert.equal(duplicate.attributes["db.response.status_code"], "11000");
  const failed = [duplicate, await spans.ended("find users"), await spans.ended("cronosdb")];
  assert.deepEqual(failed.map(spanErrorType), ["DuplicateKey", "BadValue", "CommandNotFound"]);
  await spans.ended("usersInfo");
  assert.doesNotMatch(spans.text, /secret/);
});
