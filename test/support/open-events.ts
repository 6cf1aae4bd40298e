/** Opens an events model with a single-partition topic "t", with shorthands for consumer tests. */
import type { TestContext } from "node:test";
import type { TopicSettings } from "../../src/models/events/topics/topic.ts";
import { waitForIdle } from "./engine-fixture.ts";
import { EventsShard } from "./events-shard.ts";

export async function openEvents(t: TestContext, settings: Partial<TopicSettings> = {}) {
  const events = await EventsShard.open({ partitions: 1, ...settings });
  t.after(() => events.close());
  const publish = async (ids: string, payload = "p"): Promise<void> => {
    const at = events.clock.now();
    await events.publish(Array.from(ids, (id) => ({ topic: "t", id, at, payload })));
    await waitForIdle();
  };
  const { model, shard, clock } = events;
  const ack = async (deliveryId: string): Promise<void> => {
    await model.responses.settle(deliveryId, { ok: true });
    await waitForIdle();
  };
  const pass = async (ms: number): Promise<void> => {
    await clock.advance(ms);
    await waitForIdle();
  };
  return { model, shard, publish, ack, pass };
}
