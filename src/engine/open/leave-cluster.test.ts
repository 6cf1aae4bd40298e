import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedNode } from "../../../test/support/simulated-node.ts";
import { noFaults, SimulatedStream, untilSettled } from "../../../test/support/simulated-stream.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { createRowCopyProgressFile } from "../../cluster/copy-progress-file.ts";
import { initialRowCopyProgress } from "../../cluster/copy-rows.ts";
import { nodeStateFile } from "../../cluster/node-file.ts";
import { openJetstreamLog } from "../../log/jetstream/jetstream-log.ts";
import type { Log } from "../../log/log.ts";
import { openReplica } from "../../shard/replica.ts";
import type { BaseTree } from "../../store/base-tree.ts";
import { openMemoryTree } from "../../store/memory/memory-tree.ts";
import { detachNode, recordCleanShutdown } from "./leave-cluster.ts";
import type { DetachOptions } from "./leave-cluster.ts";
import { withSeriesRowsInRunFiles } from "./open-file-tree.ts";

/** Sets up a node and its cluster's log, and captures the messages from detaching it. */
class World {
  readonly node = new SimulatedNode(1);
  readonly stream = new SimulatedStream();
  readonly said: string[] = [];

  get connection() {
    const { clock, random } = this.node;
    return {
      log: this.stream.connect({ clock, random, faults: noFaults }),
      logMadeAt: "today",
      close: async () => {},
    };
  }

  /** The leader's handle to the log. */
  async lead(count: number): Promise<Log> {
    const { clock, random } = this.node;
    const { log: stream } = this.connection;
    const opening = openJetstreamLog({ stream, clock, random, epoch: epoch(4) });
    const log = await untilSettled(clock, opening);
    for (let added = 0; added < count; added++) {
      const index = logIndex(log.head + 1);
      await untilSettled(clock, log.append({ index, time: 7, epoch: epoch(4), chunks: [] }));
    }
    return log;
  }

  detach(options: Partial<DetachOptions> = {}): Promise<void> {
    const { clock, disk, random } = this.node;
    const detached = detachNode("data", {
      disk,
      clock,
      random,
      memtableBytesMax: 10_000,
      openStore: () => openStore(this.node),
      info: (message) => void this.said.push(message),
      warn: (message) => void this.said.push(`warning: ${message}`),
      ...options,
    });
    return untilSettled(clock, detached);
  }
}

function openStore({ disk, storage }: SimulatedNode): Promise<BaseTree> {
  return withSeriesRowsInRunFiles(openMemoryTree(storage), {
    disk,
    directory: "data/store",
    warn: () => {},
  });
}

async function stoppedAt(world: World, index: number): Promise<void> {
  const { node, connection } = world;
  await node.disk.makeDirectory("data");
  const replica = openReplica(await openStore(node), 10_000);
  replica.index = logIndex(index);
  const place = { disk: node.disk, clock: node.clock, path: "data" };
  await untilSettled(node.clock, recordCleanShutdown(place, replica, connection));
}

test("detachNode() continues where the node stopped, and reports missing records", async () => {
  const world = new World();
  await world.lead(5);
  await stoppedAt(world, 3);
  await world.detach();
  const missing = "warning: Records 4 to 5, which the cluster had acknowledged, are not in data";
  assert.equal(world.said[0], "data is detached from its cluster, with all records up to 3");
  assert.ok(world.said[1]?.startsWith(missing), world.said[1]);
  const engine = await world.node.open();
  await engine.keys.set("k", "v");
  assert.equal((await engine.admin.logStatus()).lastIndex, 4);
  await engine.close();
  // Detaching again, as a flag left in a script would do, has no effect.
  await world.detach();
  assert.equal(world.said.length, 2);
});

test("detachNode() reads the rest of the log if it can connect", async () => {
  const world = new World();
  await world.lead(5);
  await stoppedAt(world, 3);
  // The node was restarted and then killed.
  await nodeStateFile(world.node.disk, "data").write({ log: "today" });
  await assert.rejects(world.detach(), /not shut down cleanly.*Add --cluster/);
  const other = async () => ({ ...world.connection, logMadeAt: "tomorrow" });
  await assert.rejects(world.detach({ connect: other }), /does not belong to/);
  await world.detach({ connect: async () => world.connection });
  assert.deepEqual(world.said, ["data is detached from its cluster, with all records up to 5"]);
});

test("detachNode() refuses a node that was killed before it had written any rows", async () => {
  const world = new World();
  await world.lead(5);
  await world.node.disk.makeDirectory("data");
  await nodeStateFile(world.node.disk, "data").write({ log: "today" });
  await assert.rejects(world.detach(), /not shut down cleanly: records after 0 /);
  await world.detach({ connect: async () => world.connection });
  assert.deepEqual(world.said, ["data is detached from its cluster, with all records up to 5"]);
});

test("detachNode() refuses rows that are not whole, or too old to be completed", async () => {
  const world = new World();
  const log = await world.lead(9);
  await stoppedAt(world, 3);
  await untilSettled(world.node.clock, log.trim(logIndex(7)));
  const connect = async () => world.connection;
  await assert.rejects(world.detach({ connect }), /does not reach back/);
  await createRowCopyProgressFile(world.node.disk, "data").write(initialRowCopyProgress);
  await assert.rejects(world.detach(), /still copying rows/);
});
