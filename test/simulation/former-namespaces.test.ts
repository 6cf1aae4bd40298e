import assert from "node:assert/strict";
import { test } from "node:test";
import { mongoErrorCodes } from "../../src/mql/mql-error.ts";
import { BucketShards, cursorBatchOf, cursorIdOf } from "../support/sharded-buckets.ts";
import type { PlainDocument } from "../support/sharded-buckets.ts";

const $db = "tenant";

function stream($changeStream: PlainDocument): PlainDocument {
  return { aggregate: "b", pipeline: [{ $changeStream }], cursor: {}, $db };
}

async function eventsOf(db: BucketShards, opened: PlainDocument): Promise<PlainDocument[]> {
  const more = await db.run({ getMore: cursorIdOf(opened), collection: "b", maxTimeMS: 10, $db });
  return [opened, more].flatMap(cursorBatchOf);
}

const cases = [
  { count: 1, changeHistory: "shared", end: "purge", isWatched: true },
  { count: 1, changeHistory: "shared", end: "move", isWatched: false },
  { count: 3, changeHistory: "shared", end: "move", isWatched: true },
  { count: 3, changeHistory: "shared", end: "purge", isWatched: false },
  { count: 3, changeHistory: "home", end: "purge", isWatched: true },
] as const;

for (const { end, isWatched, ...plan } of cases) {
  const label = JSON.stringify({ ...plan, isWatched });
  test(`after a ${end}, a stream on the path returns no former documents: ${label}`, async (t) => {
    const db = await BucketShards.start(t, plan);
    const api = db.all.engine(0).namespaces;
    const insert = (_id: string) => db.run({ insert: "b", documents: [{ _id }], $db });
    await db.run({ create: "b", $db });
    const live = isWatched ? await db.run(stream({})) : undefined;
    const { operationTime: startAtOperationTime } = await insert("old");
    await insert("secret");
    const resumeAfter = live && (await eventsOf(db, live))[0]?.["_id"];
    if (end === "move") await db.all.until(api.move($db, "elsewhere"));
    else await db.all.until(api.remove($db).then(() => api.purge($db)));
    const past = async () => {
      const events = await eventsOf(db, await db.run(stream({ startAtOperationTime })));
      return events.map((event) => event["fullDocument"]);
    };

    assert.deepEqual(await past(), []);
    await insert("new");
    assert.deepEqual(await past(), [{ _id: "new" }]);
    if (!isWatched) return;
    const resumed = await db.ask(stream({ resumeAfter }));
    assert.equal(resumed["code"], mongoErrorCodes.ChangeStreamHistoryLost);
  });
}
