import assert from "node:assert/strict";
import { test } from "node:test";
import { serveDatabase } from "../../../../test/support/grpc-database.ts";
import { hasCode } from "../../../../test/support/test-shard.ts";
import { encodeObject } from "../../../../test/support/documents-fixture.ts";
import { encodeDataValue, decodeDataValue } from "../messages/data-values.ts";
import type { DataValue } from "../messages/data-values.ts";
import type { DataValueMessage } from "../messages/messages.ts";

const documents = Array.from({ length: 1_001 }, (_, at) => ({ _id: at }));

test("a transaction has at most 100 cursors, which end with it", async (t) => {
  const { remote, database } = await serveDatabase(t);
  await database.bucket("b").insertMany(documents);
  for (let transaction = 0; transaction < 2; transaction++) {
    await remote.transact(async (tx) => {
      const open = Array.from({ length: 100 }, () => tx.bucket("b").find());
      for (const each of open) assert.equal((await each.next()).value?._id, 0);
      await assert.rejects(tx.bucket("b").find().next(), hasCode("OVERLOADED"));
      // An exhausted or closed cursor no longer counts against the limit.
      assert.equal((await open[0]?.toArray())?.length, 1_000);
      await open[1]?.return?.();
      for (const _ of [1, 2]) await tx.bucket("b").find().next();
    });
  }
  assert.equal((await database.stats()).transactionsOpen, 0);
});

test("a cursor is invalid for another bucket, or after the transaction", async (t) => {
  const { caller, database } = await serveDatabase(t);
  await database.bucket("b").insertMany(documents);
  const stream = caller.stream("DataService", "Transact");
  t.after(() => stream.end());
  const answers = stream[Symbol.asyncIterator]();
  const ask = async (operation: string, ...args: DataValue[]): Promise<string> => {
    stream.write({ operation, arguments: args.map(encodeDataValue) });
    const { value } = await answers.next();
    const answer = decodeDataValue(value as DataValueMessage) as Readonly<
      Record<string, DataValue>
    >;
    return String(answer["code"] ?? "done");
  };
  assert.equal(await ask("begin"), "done");
  assert.equal(await ask("bucket.find", "b", encodeObject({})), "done");
  assert.equal(await ask("bucket.next", "other", 1), "NOT_FOUND");
  assert.equal(await ask("bucket.next", "b", 2), "NOT_FOUND");
  assert.equal(await ask("bucket.next", "b", 1), "done");
  assert.equal(await ask("bucket.next", "b", 1), "NOT_FOUND");
  assert.equal(await ask("bucket.find", "b", encodeObject({})), "done");
  assert.equal(await ask("rollback"), "done");
  assert.equal(await ask("begin"), "done");
  assert.equal(await ask("bucket.next", "b", 2), "NOT_FOUND");
  assert.equal(await ask("bucket.find", "b", Buffer.from("no BSON")), "INVALID_ARGUMENT");
});
