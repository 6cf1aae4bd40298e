import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import { SeriesWriteFeed } from "../results/series-feed.ts";
import type { StoredSeriesBinding } from "../state/definition-contents.ts";
import { WriteFeedConsumer } from "./feed-consumer.ts";

/** Takes a step every 100 ms. */
class Stepper extends WriteFeedConsumer<StoredSeriesBinding> {
  steps = 0;
  saves = 0;

  async run(): Promise<void> {
    while (await this.mayRun()) {
      this.steps++;
      this.saveSoon();
      await this.pause(100);
    }
  }

  protected async savePosition(): Promise<void> {
    this.saves++;
  }
}

async function setUp(t: TestContext, refusal: () => string | undefined) {
  const { engine, clock } = await EngineFixture.start(t);
  const { shard } = engine.shardParts;
  const parts = { shard, clock, feed: new SeriesWriteFeed(shard, { clock }), refusal };
  const stepper = new Stepper(
    { ...parts, definitions: engine.seriesModels.bindings, shown: () => "", warn: assert.fail },
    { databaseId: 1, name: "s", content: { text: "" } },
    { saved: shard.durableIndex },
  );
  return { clock, stepper, ended: stepper.run() };
}

test("WriteFeedConsumer saves its position once a second, until it is stopped", async (t) => {
  const { clock, stepper, ended } = await setUp(t, () => undefined);
  await clock.advance(2_550);
  await Promise.all([stepper.stop(), ended]);
  await clock.advance(5_000);
  assert.deepEqual([stepper.steps, stepper.saves], [26, 2]);
});

test("WriteFeedConsumer waits without permission, and checks again when it is woken", async (t) => {
  let refusal: string | undefined = "denied";
  const { clock, stepper, ended } = await setUp(t, () => refusal);
  stepper.wake();
  await clock.advance(1_000);
  assert.equal(stepper.steps, 0);
  refusal = undefined;
  stepper.wake();
  await clock.advance(50);
  assert.equal(stepper.steps, 1);
  await Promise.all([stepper.stop(), ended]);
});
