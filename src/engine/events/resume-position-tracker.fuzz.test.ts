import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../../test/support/torture.ts";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { watchWithoutGroup } from "../../../test/support/private-watch.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";

test("every stored event is delivered once despite priorities, kills and retention", async (t) => {
  for (const seed of seeds(4)) {
    const random = new SeededRandom(seed);
    const partitions = 1 + random.below(4);
    const topic = { partitions, retentionMs: 2000 };
    const db = await EngineFixture.start(t, { topic });
    // Some subscribers consume one partition, which covers its keys at every priority.
    const asked = seed % 2 === 0 ? { partition: random.below(partitions) } : {};
    const got: string[] = [];
    let resumeId: string | undefined;
    for (let round = 0; round < 60; round++) {
      for (let left = random.below(12); left > 0; left--) {
        const priority = random.below(3 + Math.floor(round / 10)) - 1;
        await db.publish(`${round} ${left}`, db.now + random.below(500), { priority });
      }
      await db.advance(random.below(300));
      if (random.below(8) === 0) await db[random.below(2) === 0 ? "restart" : "kill"](10);
      if (random.below(8) === 0) await db.events.runRetention({ topic: "t" });
      const options = { ...asked, ...(resumeId === undefined ? {} : { resumeId }) };
      const part = await watchWithoutGroup(db, options, random.below(12));
      got.push(...part.got);
      ({ resumeId } = part);
    }
    await db.advance(500);
    got.push(...(await watchWithoutGroup(db, { ...asked, resumeId: resumeId ?? "" })).got);
    assert.equal(new Set(got).size, got.length, `Twice with seed ${seed}`);
    assert.ok(got.length > 40, `${got.length} events with seed ${seed}`);
    const missed: string[] = [];
    for await (const { partition, offset } of db.events.replay({ topic: "t" })) {
      const isAsked = partition % partitions === (asked.partition ?? partition % partitions);
      if (isAsked && !got.includes(`${partition}/${offset}`)) missed.push(`${partition}/${offset}`);
    }
    assert.deepEqual(missed, [], `Missed with seed ${seed}`);
  }
});
