import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, drainCursor, encodeObject } from "../../../test/support/documents-fixture.ts";
import { bson, mongoFixture } from "../../../test/support/mongo-fixture.ts";
import { BsonDate } from "../../bson/types.ts";

test("the expiry of a time series neither conflicts with indexes nor is dropped with them", async (t) => {
  const fixture = await mongoFixture();
  const socket = fixture.connect();
  t.after(() => {
    socket.close();
    return fixture.close();
  });
  const { documents } = fixture.engine;
  const { context } = fixture.engine.openSession();
  const $db = "global";
  const names = () => documents.listIndexes(context, "c").map(({ name }) => name);
  await socket.ask({
    create: "c",
    timeseries: bson({ timeField: "t" }),
    expireAfterSeconds: 9,
    $db,
  });
  const [up, down] = [bson({ t: 1 }), bson({ t: -1 })];
  for (const [key, index] of [
    [up, up],
    [down, down],
    [up, "*"],
  ] as const) {
    await socket.ask({ createIndexes: "c", indexes: [bson({ key, name: "own" })], $db });
    assert.deepEqual(names(), ["expireAfterSeconds", "own"]);
    await socket.ask({ dropIndexes: "c", index, $db });
    assert.deepEqual(names(), ["expireAfterSeconds"]);
  }
});

test("a time range of an expiring time series comes oldest first", async (t) => {
  const fixture = await mongoFixture();
  const socket = fixture.connect();
  t.after(() => {
    socket.close();
    return fixture.close();
  });
  const { documents } = fixture.engine;
  const { context } = fixture.engine.openSession();
  const timeseries = bson({ timeField: "t" });
  await socket.ask({ create: "c", timeseries, expireAfterSeconds: 9, $db: "global" });
  const rows = [1, 2, 3].map((_id) => ({ _id, t: new BsonDate(Date.UTC(2200, 0, _id)) }));
  await documents.insert(context, { bucket: "c", documents: rows.map(encodeObject) });
  const filter = documentOf({ t: { $gte: new BsonDate(Date.UTC(2200, 0, 2)) } });
  const request = { bucket: "c", filter, projection: documentOf({ _id: 1 }) };
  const found = await drainCursor(await documents.find(context, request));
  assert.deepEqual(found, [{ _id: 2 }, { _id: 3 }]);
});
