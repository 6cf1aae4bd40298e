import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedNode } from "../../../test/support/simulated-node.ts";
import { noFaults, SimulatedStream, untilSettled } from "../../../test/support/simulated-stream.ts";
import { hasCode } from "../../../test/support/test-shard.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { nodeStateFile } from "../../cluster/node-file.ts";
import { openJetstreamLog } from "../../log/jetstream/jetstream-log.ts";
import type { ShardStream } from "../../log/jetstream/shard-stream.ts";
import { findLogDirectory } from "../../log/segments/log-directory.ts";
import { openReplica } from "../../shard/replica.ts";
import { replayLogIntoReplica } from "../../shard/replay.ts";
import { openMemoryTree } from "../../store/memory/memory-tree.ts";
import { prepareDirectoryForCluster } from "./prepare-for-cluster.ts";
import { detachNode, recordCleanShutdown } from "./leave-cluster.ts";

const memtableBytesMax = 10_000;

class Cluster {
  readonly log = new SimulatedStream();
  readonly leases = new SimulatedStream();

  connect(node: SimulatedNode, stream = this.log): ShardStream {
    const { clock, random } = node;
    return stream.connect({ clock, random, faults: noFaults });
  }

  async enter(node: SimulatedNode, logMadeAt = "today"): Promise<void> {
    const { clock, disk, random } = node;
    await disk.makeDirectory("data");
    const entered = prepareDirectoryForCluster("data", {
      disk,
      clock,
      random,
      base: openMemoryTree(node.storage),
      memtableBytesMax,
      log: this.connect(node),
      leases: this.connect(node, this.leases),
      logMadeAt,
      node: "n1",
      info: () => {},
    });
    await untilSettled(clock, entered);
  }

  /** Simulates the node running while other nodes write `keys`. */
  async lead(node: SimulatedNode): Promise<void> {
    const { clock, random, disk } = node;
    const stream = this.connect(node);
    const opening = openJetstreamLog({ stream, clock, random, epoch: epoch(99) });
    const log = await untilSettled(clock, opening);
    const replica = openReplica(openMemoryTree(node.storage), memtableBytesMax);
    await untilSettled(
      clock,
      replayLogIntoReplica(log, replica, { hasDiskSpace: async () => true }),
    );
    const connection = { log: stream, logMadeAt: "today" };
    await untilSettled(
      clock,
      recordCleanShutdown({ disk, clock, path: "data" }, replica, connection),
    );
  }
}

async function write(node: SimulatedNode, keys: readonly string[]): Promise<void> {
  const engine = await node.open();
  for (const key of keys) await engine.keys.set(key, "v");
  await engine.close();
}

async function countKeys(node: SimulatedNode, keys: readonly string[]): Promise<number> {
  const engine = await node.open();
  const values = await Promise.all(keys.map((key) => engine.keys.get(key)));
  await engine.close();
  return values.filter((value) => value !== undefined).length;
}

test("prepareDirectoryForCluster() loses nothing and resumes after a power failure at any point", async () => {
  let powerCuts = 0;
  for (let changes = 0, isWhole = false; !isWhole; changes++) {
    const cluster = new Cluster();
    const node = new SimulatedNode(changes);
    const keys = Array.from({ length: 20 }, (_, at) => `k${at}`);
    await write(node, keys);
    node.die("power loss");
    node.disk.powerOffAfter(changes);
    isWhole = await cluster.enter(node).then(
      () => true,
      () => false,
    );
    node.die("power loss");
    if (!isWhole) {
      powerCuts++;
      const isAlone = (await findLogDirectory(node.disk, "data")) !== undefined;
      // An operator who changes their mind can still open the directory standalone.
      if (isAlone && changes % 2 === 0) {
        keys.push("alone");
        await write(node, ["alone"]);
        node.die("kill");
      }
      await cluster.enter(node);
    }
    assert.equal(await findLogDirectory(node.disk, "data"), undefined);
    await assert.rejects(node.open(), /start it with --cluster, or with --detach/);
    await cluster.lead(node);
    await leave(node);
    assert.equal(await countKeys(node, keys), keys.length, `power cut after ${changes} changes`);
    // The cluster has had no writes meanwhile, so the move continues with the local writes.
    node.die("kill");
    await cluster.enter(node);
  }
  assert.ok(powerCuts > 10, `${powerCuts} power cuts`);
});

/** This attempt is interrupted by another power failure. */
async function leave(node: SimulatedNode): Promise<void> {
  for (const changes of [node.random.below(12), 1_000]) {
    node.die("power loss");
    const { disk, clock, random } = node;
    disk.powerOffAfter(changes);
    const detached = detachNode("data", {
      disk,
      clock,
      random,
      memtableBytesMax,
      openStore: async () => openMemoryTree(node.storage),
      info: () => {},
      warn: () => {},
    });
    await untilSettled(clock, detached).catch((error: unknown) => {
      if (!disk.isStopped) throw error;
    });
  }
}

test("prepareDirectoryForCluster() refuses rows of another log, unless there are none", async () => {
  const cluster = new Cluster();
  const node = new SimulatedNode(1);
  await cluster.enter(node, "yesterday");
  await cluster.enter(node);
  assert.deepEqual(await nodeStateFile(node.disk, "data").read(), { log: "today" });
  const other = new SimulatedNode(3);
  await write(other, ["k"]);
  other.die("kill");
  await cluster.enter(other);
  await assert.rejects(cluster.enter(other, "tomorrow"), hasCode("INVALID_ARGUMENT"));
  assert.deepEqual(await nodeStateFile(other.disk, "data").read(), { log: "today" });
});

test("prepareDirectoryForCluster() rejects a database whose log is missing, but not an older node", async () => {
  const node = new SimulatedNode(4);
  await write(node, ["k"]);
  node.die("kill");
  const base = openMemoryTree(node.storage);
  await base.write([], logIndex(1));
  for (const name of await node.disk.list("data/records")) {
    await node.disk.remove(`data/records/${name}`);
  }
  await assert.rejects(new Cluster().enter(node), hasCode("CORRUPTION"));
  const before = new SimulatedNode(5);
  await openMemoryTree(before.storage).write([], logIndex(1));
  await new Cluster().enter(before);
});
