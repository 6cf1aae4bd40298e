import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { SeriesWriteFeed } from "../results/series-feed.ts";
import type { SeriesFeedItem } from "../results/feed-item.ts";
import { findIntoTargetPoints, deleteIntoTargetPoints } from "./remove-points.ts";

test("deleteIntoTargetPoints() removes only the given times, and the feed reports them", async () => {
  const db = await openQueryFixture();
  await db.write("m,host=a v=1 1\nm,host=a v=1 2\nm,host=a v=1 3\nm,host=b v=1 2\n");
  const points = (...times: bigint[]) => ({
    target: { database: "db", policy: "autogen", name: "m", isSameName: false },
    name: "m",
    series: ["a", "c"].map((host) => ({ tags: [["host", host] as const], times: new Set(times) })),
  });
  const reader = new SeriesWriteFeed(db.shard, { clock: db.clock }).read();
  await deleteIntoTargetPoints(points(1n, 3n, 4n), db);
  const left = [{ tags: [["host", "a"]], times: new Set([2n]) }];
  assert.deepEqual(await findIntoTargetPoints(points(1n, 2n, 3n), db), left);
  const { value }: IteratorResult<SeriesFeedItem, undefined> = await reader.next();
  assert.ok(value?.kind === "points");
  const told = value.removals.map(({ time, seriesIds }) => [time, seriesIds.length]);
  assert.deepEqual(told, [
    [1n, 1],
    [3n, 1],
  ]);
  await reader.return?.();
  db.queries.close();
});
