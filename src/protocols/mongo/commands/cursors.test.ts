import assert from "node:assert/strict";
import { test } from "node:test";
import { waitForIdle } from "../../../../test/support/engine-fixture.ts";
import { bson, mongoFixture } from "../../../../test/support/mongo-fixture.ts";
import { CronosError } from "../../../base/errors.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import { QueryBatchSource } from "../cursors/batch-source.ts";

test("getMore closes a cursor that fails synchronously, with an error that drivers do not retry", async (t) => {
  const fixture = await mongoFixture();
  t.after(() => fixture.close());
  const socket = fixture.connect();
  await socket.ask({ insert: "c", documents: [1, 2, 3].map((_id) => bson({ _id })) });
  const found = await socket.ask({ find: "c", batchSize: 1 });
  assert.ok(found !== undefined);
  const id = (found["cursor"] as BsonDocument).get("id") as bigint;
  const next = t.mock.method(QueryBatchSource.prototype, "next", () => {
    throw new CronosError("OVERLOADED", "Reading was ended");
  });
  const failed = await socket.ask({ getMore: id, collection: "c" });
  next.mock.restore();
  const told = ["codeName", "errmsg", "errorLabels"].map((name) => failed?.[name]);
  assert.deepEqual(told, ["CursorKilled", "Reading was ended", undefined]);
  const again = await socket.ask({ getMore: id, collection: "c" });
  assert.equal(again?.["codeName"], "CursorNotFound");
  socket.close();
});

for (const [name, open] of Object.entries({
  "change stream": {
    aggregate: "c",
    pipeline: [bson({ $changeStream: bson({}) })],
    cursor: bson({}),
  },
  "tailable cursor": { find: "c", tailable: true, awaitData: true },
})) {
  test(`killing a waiting ${name} fails its getMore without reporting a shutdown`, async (t) => {
    const fixture = await mongoFixture();
    t.after(() => fixture.close());
    const [reader, killer] = [fixture.connect(), fixture.connect()];
    await reader.ask({ create: "c", capped: true, size: 4096 });
    await reader.ask({ insert: "c", documents: [bson({ _id: 1 })] });
    const opened = await reader.ask(open);
    assert.ok(opened !== undefined);
    const id = (opened["cursor"] as BsonDocument).get("id") as bigint;
    const waiting = reader.ask({ getMore: id, collection: "c", maxTimeMS: 60_000 });
    await waitForIdle();
    await killer.ask({ killCursors: "c", cursors: [id] });
    const failed = await waiting;
    assert.deepEqual([failed?.["codeName"], failed?.["errorLabels"]], ["CursorKilled", undefined]);
  });
}
