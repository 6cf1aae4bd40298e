/** Interrupts a large EVENT.CANCEL or EVENT.RESCHEDULE between two slices of its draft. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { interruptions, startLargeKeyWorld } from "../../../test/support/large-keys.ts";
import { collectItems } from "../../../test/support/library-database.ts";
import { WriteDraft } from "../../shard/write-draft.ts";

const COUNT = 1600;
const HOUR_MS = 3_600_000;
const events = Array.from({ length: COUNT }, (_, n) => {
  return { topic: "t", id: `e${n}`, payload: "x", in: HOUR_MS };
});
const crossings: typeof interruptions = {
  ...interruptions,
  "a move of its topic": ({ all }) =>
    all.shards(0).moveTopic({ namespace: "global", topic: "t", shard: 1 }),
};

for (const [name, interrupt] of Object.entries(crossings)) {
  test(`a drafted change that meets ${name} is all or nothing, as its reply says`, async (t) => {
    for (const command of ["EVENT.CANCEL t PREFIX e", "EVENT.RESCHEDULE t IN 9000000 PREFIX e"]) {
      const world = await startLargeKeyWorld(t, 2);
      const { all, client } = world;
      // Only a shard with slots can take a topic.
      if (name === "a move of its topic") await all.until(all.shards(0).spreadOver(2));
      const db = all.engine(0);
      const { clock } = db.shardParts;
      await all.until(db.events.publishBatch(events));
      const limit = clock.now() + 2 * HOUR_MS;
      const slices = t.mock.method(WriteDraft.prototype, "endSlice");
      const pending = client.call(command).catch(() => "lost");
      const interruptDraft = async () => {
        while (slices.mock.callCount() === 0) await new Promise<void>((done) => clock.soon(done));
        await interrupt(world);
      };
      await all.until(interruptDraft());
      const reply = await all.until(pending);
      slices.mock.restore();
      all.storages[0]?.disk.setCapacity(Number.MAX_SAFE_INTEGER);
      await all.time.advance(5_000);
      const stored = await all.until(collectItems(db.events.replay({ topic: "t" })));
      const changed = COUNT - stored.filter(({ at }) => at < limit).length;
      if (reply === "lost") assert.ok(changed === 0 || changed === COUNT, command);
      else assert.equal(changed, reply === String(COUNT) ? COUNT : 0, `${command}: ${reply}`);
      if (command.includes("RESCHEDULE")) assert.equal(stored.length, COUNT);
    }
  });
}
