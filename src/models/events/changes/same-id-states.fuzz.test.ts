import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import { seeds } from "../../../../test/support/torture.ts";
import { must } from "../../../base/assert.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { topicRef } from "../messages/topic-ref.ts";
import { eventStateAt, FiredEventStateReader } from "./fired-states.ts";
import { SameIdStateReader } from "./same-id-states.ts";

const topic = "t";
const quiet = { topic, onFailure: () => {} };

test("SameIdStateReader agrees with eventStateAt() whatever the groups have done", async (t) => {
  for (const seed of seeds(8)) {
    const random = new SeededRandom(seed);
    const db = await EngineFixture.start(t, { topic: { maxAttempts: 2 } });
    const { events } = db;
    const { model, shard } = db.engine.events.scope.parts.options;
    const groups = ["a", "b"].slice(0, 1 + random.below(2));
    for (const group of groups) {
      await events.createGroup(group, topic);
      events.work({ ...quiet, group, concurrency: 2 }, async (event) => {
        const outcome = random.below(4);
        if (outcome === 0) await new Promise<void>((end) => db.engine.clock.after(300, end));
        else if (outcome > 1) await event.nack("Down", { final: outcome === 2, delayMs: 200 });
      });
    }
    const aGroup = () => must(groups[random.below(groups.length)]);
    const publish = () =>
      events.publish(
        { topic, id: "k", payload: "x", in: 100 * random.below(2) },
        { allowDuplicate: true },
      );
    const actions = [
      publish,
      publish,
      publish,
      () => events.pauseGroup(aGroup(), topic, random.below(3) === 0),
      () => events.redriveDeadLetters({ topic, group: aGroup() }),
      () => random.below(8) === 0 && events.seekGroup(aGroup(), topic, { position: "earliest" }),
    ];
    for (let step = 0; step < 60; step++) {
      await must(actions[random.below(actions.length)])();
      await db.advance(random.below(150));
      const { open } = model.dispatcher;
      const places = model.changes.locationsOf(model.catalog.get(topicRef(0, topic)), "k");
      const reader = new SameIdStateReader(shard.tip, open);
      assert.deepEqual(
        places.map((place) => reader.stateOf(place)),
        places.map((place) => eventStateAt(shard.tip, open, place)),
        `Seed ${seed}, step ${step}`,
      );
    }
    await events.pauseTopic(topic, true);
    await db.advance(1000);
  }
});

for (const outcome of ["ack", "nack"] as const) {
  test(`a debounced publish searches the fired log for no finished event: ${outcome}`, async (t) => {
    const db = await EngineFixture.start(t, { topic: { maxAttempts: 1 } });
    db.events.work(quiet, (event) => event[outcome]());
    const publish = () =>
      db.events.publish({ topic, id: "k", payload: "x" }, { replace: "unless-running" });
    for (let count = 0; count < 30; count++) await publish().then(() => db.advance(10));
    const searches = t.mock.method(FiredEventStateReader.prototype, "find");
    const receipt = publish();
    assert.equal(searches.mock.callCount(), 0);
    assert.equal((await receipt).duplicate, false);
  });
}
