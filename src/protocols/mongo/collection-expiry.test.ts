import assert from "node:assert/strict";
import { test } from "node:test";
import { bson, mongoFixture } from "../../../test/support/mongo-fixture.ts";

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
  const key = bson({ t: -1 });
  for (const index of [key, "*"]) {
    await socket.ask({ createIndexes: "c", indexes: [bson({ key, name: "own" })], $db });
    assert.deepEqual(names(), ["expireAfterSeconds", "own"]);
    await socket.ask({ dropIndexes: "c", index, $db });
    assert.deepEqual(names(), ["expireAfterSeconds"]);
  }
});
