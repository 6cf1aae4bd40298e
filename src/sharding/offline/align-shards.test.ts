import assert from "node:assert/strict";
import { test } from "node:test";
import { StoppedNode } from "../../../test/support/stopped-shards.ts";
import { must } from "../../base/assert.ts";
import { logIndex } from "../../base/ids.ts";
import { createRowCopyProgressFile } from "../../cluster/copy-progress-file.ts";
import { initialRowCopyProgress } from "../../cluster/copy-rows.ts";
import { shardNumbers, SlotMap } from "../../cluster/slot-map.ts";
import { encodeJsonRowValue } from "../../models/events/topics/rows.ts";
import { slotMapKey } from "../../engine/layout/rows.ts";

test("alignShardsToConsistentCut() applies each log up to the cut, and no further", async () => {
  const node = await StoppedNode.make();
  await node.write(0, 1, 2, 3);
  await node.write(1, 1, 2);
  const connect = async (shard: number) => {
    const connection = await node.connect(shard);
    const follow = connection.log.follow.bind(connection.log);
    // The leaders keep writing after the cut has been found.
    connection.log.follow = (sequence) => {
      const feed = follow(sequence);
      const written = node.append(shard, 9);
      return { next: () => written.then(() => feed.next()), close: () => feed.close() };
    };
    return connection;
  };
  await node.align({ connect });
  assert.deepEqual(
    node.logs.map(({ head }) => head),
    [4, 3],
  );
  assert.deepEqual(node.applied, [3, 2]);
  assert.deepEqual((await node.file(0).read())?.cut, [3, 2]);
});

test("alignShardsToConsistentCut() leaves the recorded cut if it cannot begin", async () => {
  const node = await StoppedNode.make();
  await node.write(0, 1);
  await node.write(1, 1);
  await node.align();
  await node.write(0, 2);
  await node.write(1, 2, 3, 4, 5);
  const silent = { connect: () => new Promise<never>(() => {}), patienceMs: 4_000 };
  await assert.rejects(node.align(silent), /not read within 4000 ms/);
  const other = async (shard: number) => ({ ...(await node.connect(shard)), logMadeAt: "later" });
  await assert.rejects(node.align({ connect: other }), /does not belong to/);
  await node.until(must(node.logs[1]).trim(logIndex(4)));
  await assert.rejects(node.align(), /does not reach back to what is in data\/shards\/1/);
  await createRowCopyProgressFile(node.disk, "data/shards/1").write(initialRowCopyProgress);
  await assert.rejects(node.align(), /still copying rows/);
  assert.deepEqual(
    [node.applied, (await node.file(0).read())?.cut],
    [
      [1, 1],
      [1, 1],
    ],
  );
});

test("alignShardsToConsistentCut() records no cut that needs a shard which the directory lacks", async () => {
  const node = await StoppedNode.make();
  await node.write(0, 1);
  const map = new SlotMap().evenlyOver(shardNumbers(3));
  await node
    .store(0)
    .write([{ kind: "put", key: slotMapKey, value: encodeJsonRowValue(map) }], logIndex(1));
  await assert.rejects(node.align(), /has no copy of shard 2/);
  assert.equal((await node.file(0).read())?.cut, undefined);
  await node.disk.makeDirectory("data/shards/3");
  await assert.rejects(node.align(), /has no copy of shard 2/);
});
