import assert from "node:assert/strict";
import { test } from "node:test";
import { StoppedNode } from "../../../test/support/stopped-shards.ts";
import { logIndex } from "../../base/ids.ts";
import { detachShardsFromCluster } from "./detach-shards.ts";
import type { DetachShardsOptions } from "./detach-shards.ts";
import { listClusteredShards } from "../../engine/layout/directories.ts";
import { throwIfDetachInterrupted } from "../../engine/open/shard-directories.ts";

const detached = [
  "data/shards/1 is detached from its cluster, with all records up to 1",
  "data is detached from its cluster, with all records up to 2",
];

async function written() {
  const node = await StoppedNode.make();
  await node.write(0, 1, 2);
  await node.write(1, 1);
  const detach = (options: Partial<DetachShardsOptions> = {}): Promise<void> => {
    return node.until(detachShardsFromCluster("data", { ...node.parts, ...options }));
  };
  return { node, detach };
}

test("detachShardsFromCluster() needs the servers, unless all stores are at the recorded cut", async () => {
  const { node, detach } = await written();
  const ways = /different points in time\. Add --cluster.*`cronosdb repair --yes data`/;
  await assert.rejects(detach(), ways);
  await node.align();
  await node.write(1, 3);
  await node.store(1).write([], logIndex(2));
  await assert.rejects(detach(), ways);
  await node.align();
  await detach();
  assert.deepEqual(await listClusteredShards(node.disk, "data"), []);
  // A second run, such as from flags that were left in a script, changes nothing.
  await detach({ connect: () => assert.fail() });
  assert.equal(node.logged.length, 2);
});

test("detachShardsFromCluster() resumes at the same cut wherever it was interrupted", async () => {
  for (const last of detached) {
    const { node, detach } = await written();
    const { connect } = node;
    const info = (message: string): void => {
      node.logged.push(message);
      if (message === last) throw new Error("Killed");
    };
    await assert.rejects(detach({ connect, info }), /Killed/);
    await assert.rejects(throwIfDetachInterrupted(node.disk, "data"), /interrupted: run it again/);
    await node.write(0, 3);
    await node.write(1, 3);
    await detach({ connect });
    await throwIfDetachInterrupted(node.disk, "data");
    assert.deepEqual([node.logged, node.applied], [detached, [2, 1]]);
    assert.deepEqual(await listClusteredShards(node.disk, "data"), []);
  }
});
