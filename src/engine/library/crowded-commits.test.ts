import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CrashableDatabase } from "../../../test/support/crashable-database.ts";
import { Publisher } from "../../models/events/publish/publish.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { SlicedOperationRunner } from "../../shard/sliced-operations.ts";

/** Each publish takes 0.2 ms, so a commit of 200 batches is just too short for slices. */
async function start(t: TestContext) {
  const lives = await CrashableDatabase.start(t);
  let workMs = 0;
  const { monotonic } = SimulatedClock.prototype;
  t.mock.method(SimulatedClock.prototype, "monotonic", function (this: SimulatedClock) {
    return monotonic.call(this) + workMs;
  });
  const { publish } = Publisher.prototype;
  t.mock.method(
    Publisher.prototype,
    "publish",
    function (this: Publisher, ...args: Parameters<typeof publish>) {
      workMs += 0.2;
      return publish.apply(this, args);
    },
  );
  const sliced = t.mock.method(SlicedOperationRunner.prototype, "run");
  let next = 0;
  const event = (topic: string) => ({ topic, id: String(next++), payload: "1" });
  /** Makes transactions with these numbers of batches commit together. */
  const commitAll = async (...sizes: number[]): Promise<void> => {
    let resume!: () => void;
    const together = new Promise<void>((resolve) => (resume = resolve));
    const commits = sizes.map((size) =>
      lives.db.transactAsync(async ({ events }) => {
        for (let n = 0; n < size; n++)
          await events.startBatch({
            id: String(next++),
            children: [event("child")],
            join: event("join"),
          });
        await together;
      }),
    );
    await lives.advance(500);
    resume();
    await Promise.all([...commits, lives.advance(500)]);
  };
  return { commitAll, slicedCount: () => sliced.mock.callCount() };
}

test("commits of medium length run in slices only if they follow each other at once", async (t) => {
  const { commitAll, slicedCount } = await start(t);
  await commitAll(200);
  await commitAll(200);
  assert.equal(slicedCount(), 0);
  await commitAll(200, 200, 200);
  assert.equal(slicedCount(), 2);
});

test("a short commit that follows a long one is not sliced", async (t) => {
  const { commitAll, slicedCount } = await start(t);
  await commitAll(200, 30);
  assert.equal(slicedCount(), 0);
});
