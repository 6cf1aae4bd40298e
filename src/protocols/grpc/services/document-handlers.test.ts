import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { encodeObject } from "../../../../test/support/documents-fixture.ts";
import { nextStreamMessage } from "../../../../test/support/grpc-caller.ts";
import { serveDatabase } from "../../../../test/support/grpc-database.ts";
import { hasCode } from "../../../../test/support/test-shard.ts";
import type {
  DocumentBatch,
  BucketCallExecutor,
} from "../../../engine/documents/library/bucket-call-executor.ts";

const names = { isCommand: () => true, isCategory: () => true };

function withResolvers() {
  let resolve = (): void => {};
  const promise = new Promise<void>((done) => (resolve = done));
  return { promise, resolve };
}

async function served(t: TestContext) {
  const { database, connectAs, ...rest } = await serveDatabase(t);
  await database.bucket("own").insert({ _id: 1 });
  await database.bucket("secret").insert({ _id: 2 });
  await database.users.change("ann", ["on", ">p", "+@all", "~own*"], names);
  return { database, ann: await connectAs("ann", "p"), ...rest };
}

test("aggregations need permission for all buckets that they name", async (t) => {
  const { database, ann } = await served(t);
  const own = ann.bucket("own");
  const allowed = [{ $lookup: { from: "own", as: "x", pipeline: [] } }, { $out: "own2" }];
  assert.deepEqual(await own.aggregate(allowed).toArray(), []);
  const denied = [
    [{ $lookup: { from: "secret", as: "x", pipeline: [] } }],
    [{ $facet: { a: [{ $unionWith: "secret" }] } }],
    [{ $out: "secret" }],
    [{ $merge: { into: { db: "other", coll: "own" } } }],
  ];
  for (const pipeline of denied) {
    const says = { code: "PERMISSION_DENIED", message: /User ann may not use (?:key|namespace)/ };
    await assert.rejects(own.aggregate(pipeline).toArray(), says);
    const within = ann.transact((tx) => tx.bucket("own").aggregate(pipeline).toArray());
    await assert.rejects(within, says);
  }
  await assert.rejects(ann.bucket("secret").find().toArray(), hasCode("PERMISSION_DENIED"));
  assert.deepEqual(await database.bucket("secret").find().toArray(), [{ _id: 2 }]);
});

test("a watch ends when its user may not read the bucket any more", async (t) => {
  const { database, ann } = await served(t);
  const changes = ann.bucket("own").watch();
  await changes.opened;
  const next = changes.next();
  await database.users.change("ann", ["resetkeys"], names);
  await assert.rejects(async () => next, /Permissions of the user have changed/);
  await assert.rejects(ann.bucket("own").watch().opened, hasCode("PERMISSION_DENIED"));
});

test("documents are read no faster than the client takes them", async (t) => {
  const { database, remote } = await served(t);
  let taken = 0;
  const { promise: left, resolve: leave } = withResolvers();
  async function* endless(): AsyncGenerator<DocumentBatch, undefined> {
    const document = encodeObject({ text: "x".repeat(1_000_000) });
    try {
      for (;;) {
        taken++;
        yield { documents: [document], isLast: false };
      }
    } finally {
      leave();
    }
  }
  const source: Partial<BucketCallExecutor> = { read: endless };
  Object.assign(database, { documentsIn: () => source });
  for await (const { text } of remote.bucket("endless").find()) {
    assert.equal(String(text).length, 1_000_000);
    // The buffers between the two fill up, and then reading stops. A round trip on the same
    // connection queues behind the data that the server may still send.
    for (let before = -1; taken !== before;) {
      before = taken;
      for (let trip = 0; trip < 10; trip++) await remote.keys.get("k");
      assert.ok(taken < 100, `${taken} batches`);
    }
    break;
  }
  await left;
});

test("arguments that are not valid BSON are rejected", async (t) => {
  const { caller } = await served(t);
  const values = [{ text: "own" }, { bytes: Buffer.from("xxxxx") }];
  for (const name of ["QueryDocuments", "AggregateDocuments"]) {
    const answers = caller.read("DataService", name, { arguments: values });
    await assert.rejects(
      nextStreamMessage(answers),
      /INVALID_ARGUMENT: Document is not valid BSON/,
    );
  }
  const call = caller.call("DataService", "Call", { operation: "bucket.count", arguments: values });
  await assert.rejects(call, /INVALID_ARGUMENT: Document is not valid BSON/);
});
