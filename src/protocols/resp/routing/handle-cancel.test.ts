/** Tests `EVENT.CANCEL topic id UNLESS-ENDED` on each shard, alone and in transactions. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { must } from "../../../base/assert.ts";

const topic = "t";
const cancels = ["t-0", "t-1"].map((id) => `EVENT.CANCEL t ${id} UNLESS-ENDED`);
const forms: Record<string, (write: string) => string[]> = {
  alone: () => cancels,
  "in MULTI": () => ["MULTI", ...cancels, "EXEC"],
  "in BEGIN": () => ["BEGIN", ...cancels, "COMMIT"],
  "with another shard": (write) => ["BEGIN", write, ...cancels, "COMMIT"],
};

for (const shard of [0, 2]) {
  for (const [name, commands] of Object.entries(forms)) {
    test(`UNLESS-ENDED ${name} leaves a job that has ended on shard ${shard}`, async (t) => {
      const world = await TopicShards.start(t);
      const { all, events } = world;
      await world.create(topic, shard);
      await world.done(events.createGroup("audit", topic));
      await world.publish(topic, 2);
      const { inbox } = await world.subscribe({ topic, group: "workers" });
      const ended = must(inbox.deliveries[inbox.ids.indexOf("t-0")]);
      const client = all.connect(0);
      assert.equal(await world.done(client.call(`EVENT.ACK ${ended.deliveryId}`)), "1");
      for (const command of commands(`SET ${all.keyOn(1)} x`))
        await world.done(client.call(command));
      assert.equal(await world.done(events.get(topic, "t-1")), undefined);
      const several = await world.done(client.call("EVENT.CANCEL t t-0 t-1 UNLESS-ENDED"));
      assert.match(String(several), /UNLESS-ENDED takes one id: got 2/);
      assert.equal(await world.done(client.call("EVENT.CANCEL t t-0")), "1");
    });
  }
}
