/** Simulates the data directory of a stopped two-shard node, and the logs of both shards. */
import { must } from "../../src/base/assert.ts";
import { epoch, logIndex } from "../../src/base/ids.ts";
import { nodeStateFile } from "../../src/cluster/node-file.ts";
import type { DetachConnection } from "../../src/engine/open/leave-cluster.ts";
import { alignShardsToConsistentCut } from "../../src/sharding/offline/align-shards.ts";
import type { AlignShardsDependencies } from "../../src/sharding/offline/align-shards.ts";
import { shardDirectory } from "../../src/engine/layout/directories.ts";
import { withStoppedShards } from "../../src/sharding/offline/stopped-shards.ts";
import { openJetstreamLog } from "../../src/log/jetstream/jetstream-log.ts";
import type { Log } from "../../src/log/log.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { SimulatedDisk } from "../../src/ports/simulated-disk.ts";
import { MemoryTreeStorage, openMemoryTree } from "../../src/store/memory/memory-tree.ts";
import { noFaults, SimulatedStream, untilSettled } from "./simulated-stream.ts";

export class StoppedNode {
  readonly clock = new SimulatedClock();
  readonly random = new SeededRandom(1);
  readonly disk = new SimulatedDisk(this.random);
  readonly logs: Log[] = [];
  readonly logged: string[] = [];
  readonly #streams = [new SimulatedStream(), new SimulatedStream()];
  readonly #trees = [new MemoryTreeStorage(), new MemoryTreeStorage()];

  /** Creates a node that was killed before it flushed anything to its stores. */
  static async make(): Promise<StoppedNode> {
    const node = new StoppedNode();
    const { clock, random, disk } = node;
    for (const shard of [0, 1]) {
      await disk.makeDirectory(shardDirectory("data", shard));
      await node.file(shard).write({ log: "today" });
      const { log: stream } = await node.connect(shard);
      node.logs.push(
        await node.until(openJetstreamLog({ stream, clock, random, epoch: epoch(1) })),
      );
    }
    return node;
  }

  get parts() {
    const { disk, clock, random } = this;
    const say = (message: string): void => void this.logged.push(message);
    const openStore = async (path: string) => this.store(path.includes("shards") ? 1 : 0);
    return { disk, clock, random, openStore, memtableBytesMax: 10_000, info: say, warn: say };
  }

  /** The index of the last applied record in each store. */
  get applied(): number[] {
    return [0, 1].map((shard) => this.store(shard).appliedIndex);
  }

  readonly connect = async (shard: number): Promise<DetachConnection> => {
    const { clock, random } = this;
    const log = must(this.#streams[shard]).connect({ clock, random, faults: noFaults });
    return { log, logMadeAt: "today", close: async () => {} };
  };

  store(shard: number) {
    return openMemoryTree(must(this.#trees[shard]));
  }

  file(shard: number) {
    return nodeStateFile(this.disk, shardDirectory("data", shard));
  }

  /** Appends a record with each of the given times, as the shard's leader would. */
  async write(shard: number, ...times: number[]): Promise<void> {
    for (const time of times) await this.until(this.append(shard, time));
  }

  /** Appends one record. The caller must advance the clock. */
  append(shard: number, time: number): Promise<unknown> {
    const log = must(this.logs[shard]);
    return log.append({ index: logIndex(log.head + 1), time, epoch: epoch(1), chunks: [] });
  }

  align(given: Partial<AlignShardsDependencies> = {}): Promise<void> {
    const parts = { ...this.parts, connect: this.connect, ...given };
    const aligned = withStoppedShards("data", parts, async (shards) => {
      await alignShardsToConsistentCut(shards, parts);
    });
    return this.until(aligned);
  }

  until<T>(work: Promise<T>): Promise<T> {
    return untilSettled(this.clock, work);
  }
}
