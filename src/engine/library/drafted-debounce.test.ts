import assert from "node:assert/strict";
import { test } from "node:test";
import { spyOnAppliedDrafts } from "../../../test/support/applied-drafts.ts";
import { open } from "../open/open.ts";

const event = (id: number) => ({ id: String(id), payload: "x", in: 60_000 });

for (const [options, isDisturbed] of [
  [{ replace: "unless-running", maxWaitMs: 70_000 }, false],
  [{ replace: true, keepTime: true }, false],
  [{ replace: true, keepTime: true }, true],
] as const) {
  const name = `${JSON.stringify(options)}, disturbed: ${isDisturbed}`;
  test(`a drafted debounce ends as one without a draft: ${name}`, async (t) => {
    const db = await open(":memory:");
    t.after(() => db.close());
    const start = db.clock.now();
    const eventsOf = (topic: string, delay: number) =>
      Array.from({ length: 1500 }, (_, n) => ({ ...event(n), topic, in: delay + (n % 7) }));
    for (const topic of ["t", "u"]) {
      // Event 0 is running, 1 is ready, 2 fires soon, and 3 is published during the draft.
      await db.events.publish({ ...event(0), topic, in: 0 });
      await db.events.takeEncoded({ topic, group: "workers", count: 1, waitMs: 0 }).taken;
      await db.events.publish({ ...event(1), topic, in: 0 });
      await db.events.publish({ ...event(2), topic, in: 3000 });
      await db.events.publishBatch(eventsOf(topic, 60_000).slice(100));
    }
    await db.clock.advance(1000);
    const { drafts } = db.shardParts.shard;
    const build = drafts.build.bind(drafts);
    t.mock.method(drafts, "build", async (...args: Parameters<typeof build>) => {
      const drafted = await build(...args);
      for (const topic of ["t", "u"]) {
        await db.events.publish({ ...event(3), topic });
        if (isDisturbed) await db.events.reschedule({ topic, ids: ["500"] }, db.clock.now() + 9e3);
      }
      return drafted;
    });
    const apply = spyOnAppliedDrafts(t);
    await db.transactAsync(async (tx) => {
      for (const each of eventsOf("t", 90_000)) await tx.events.publish(each, options);
    });
    await db.events.publishBatch(eventsOf("u", 90_000), options);
    assert.deepEqual(
      apply.mock.calls.map(({ result }) => result),
      [1401],
    );
    const stateOf = async (topic: string) => {
      const times: (number | undefined)[] = [];
      for (const id of [0, 1, 2, 3, 4, 100, 500, 1499])
        times.push((await db.events.get(topic, String(id)))?.at);
      return { times, unfinished: await db.events.cancel({ topic, prefix: "" }) };
    };
    const state = await stateOf("t");
    assert.deepEqual(state, await stateOf("u"));
    assert.equal(state.unfinished, options.replace === true ? 1500 : 1501);
    assert.equal(state.times[5], start + (options.replace === true ? 60_002 : 70_000));
  });
}
