import assert from "node:assert/strict";
import { test } from "node:test";
import { largeBatch } from "../../../../test/support/large-batch.ts";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { jobBatchChildRowPrefix, prefixUpperBound } from "../topics/rows.ts";

const ends: Record<string, (world: TopicShards) => Promise<unknown>> = {
  "its topic is deleted": ({ events }) => events.deleteTopic("t"),
  "its group skips them": ({ events }) => events.seekGroup("workers", "t", { position: "latest" }),
};

for (const [name, end] of Object.entries(ends)) {
  for (const then of ["a restart", "a move"]) {
    test(`many children count as cancelled after ${name}, and ${then}`, async (t) => {
      const world = await TopicShards.start(t, { delayMsMax: 1 });
      await world.create("t", 2);
      await world.done(world.events.createGroup("workers", "t"));
      // The links of the second batch come after several pages of the first.
      for (const id of ["a", "b"]) {
        const { children, ...batch } = largeBatch(id);
        const some = children.slice(0, 600);
        await world.done(
          world.transact((events) => events.startBatch({ ...batch, children: some })),
        );
      }
      await world.done(end(world));
      if (then === "a restart") await world.all.restart(2);
      else if (world.model(0).catalog.find("t")) await world.move("t", 1);
      await world.rest(5000);
      for (const id of ["a", "b"])
        assert.equal((await world.done(world.events.getBatch(id)))?.cancelled, 600);
      const { tip } = world.all.engine(2).shardParts.shard;
      const links = tip.range(jobBatchChildRowPrefix, prefixUpperBound(jobBatchChildRowPrefix));
      assert.equal([...links].length, 0);
    });
  }
}
