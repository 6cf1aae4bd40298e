import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { noFaults, SimulatedStream, untilSettled } from "../../../test/support/simulated-stream.ts";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { epoch, logIndex, wallTimeMs } from "../../base/ids.ts";
import type { LogRetentionHandle } from "../../cluster/log-retention.ts";
import { nodeStateFile } from "../../cluster/node-file.ts";
import { openJetstreamLog } from "../../log/jetstream/jetstream-log.ts";
import type { Log } from "../../log/log.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { SimulatedDisk } from "../../ports/simulated-disk.ts";
import { sleep } from "../../ports/sleep.ts";
import { createBackup } from "./create-backup.ts";
import type { BackupEndPosition } from "./increment.ts";
import { createNodeBackup } from "./node-backup.ts";
import type { NodeBackupDependencies } from "./node-backup.ts";
import { endOfBackup, readBackup, readBackups } from "./read-backup.ts";
import type { BackupSummary, NamedBackup } from "./read-backup.ts";

const HOUR = 3_600_000;

interface Written {
  readonly shard: number;
  readonly index: number;
  readonly time: number;
}

interface Leader {
  readonly stream: SimulatedStream;
  readonly log: Log;
  index: number;
  time: number;
}

/** Leaders whose clocks are off by `skews`, and a node that reads their logs over a bad network. */
class World {
  readonly clock = new SimulatedClock();
  readonly leaders: Leader[] = [];
  readonly causes: (readonly [cause: Written, effect: Written])[] = [];
  readonly faults = { ...noFaults, delayMsMax: 8, noAnswerToRead: 0.01 };
  holds = 0;
  readonly #random = new SeededRandom(5);
  readonly #skews: readonly number[];
  #isBusy = false;
  #working: Promise<unknown> = Promise.resolve();

  constructor(skews: readonly number[]) {
    this.#skews = skews;
  }

  async start(): Promise<this> {
    const clock = this.clock;
    const random = this.#random;
    for (const stream of this.#skews.map(() => new SimulatedStream())) {
      const own = stream.connect({ clock, random, faults: noFaults });
      const opening = openJetstreamLog({ stream: own, clock, random, epoch: epoch(1) });
      this.leaders.push({ stream, log: await untilSettled(clock, opening), index: 0, time: 0 });
    }
    return this;
  }

  /** Resolves when the record is durable. */
  async write(shard: number, causes: readonly Written[] = []): Promise<Written> {
    const leader = must(this.leaders[shard]);
    const now = this.clock.now() + must(this.#skews[shard]);
    leader.time = Math.max(leader.time, now, ...causes.map(({ time }) => time));
    const written = { shard, index: logIndex(++leader.index), time: wallTimeMs(leader.time) };
    for (const cause of causes) this.causes.push([cause, written]);
    await leader.log.append({ ...written, epoch: epoch(1), chunks: [Buffer.alloc(8)] });
    return written;
  }

  /** Runs two-phase commits over each group of shards until rest() is called. */
  work(groups: readonly (readonly number[])[]): void {
    this.#isBusy = true;
    const run = async ([decider = 0, ...others]: readonly number[]): Promise<void> => {
      while (this.#isBusy) {
        const prepared = await Promise.all(others.map((shard) => this.write(shard)));
        const decision = await this.write(decider, prepared);
        await Promise.all(others.map((shard) => this.write(shard, [decision])));
        await sleep(this.clock, 1 + this.#random.below(40));
      }
    };
    this.#working = Promise.all(groups.map(run));
  }

  async rest(): Promise<void> {
    this.#isBusy = false;
    await untilSettled(this.clock, this.#working);
  }

  async backup(
    since?: BackupEndPosition,
    more?: Partial<NodeBackupDependencies>,
  ): Promise<Buffer[]> {
    const clock = this.clock;
    const random = this.#random;
    const hold = (shard: number): LogRetentionHandle => {
      const leader = must(this.leaders[shard]);
      const stream = leader.stream.connect({ clock, random, faults: this.faults });
      this.holds++;
      // The node lags behind the leaders.
      const newest = Math.max(0, leader.log.head - 20);
      return { stream, wholeFrom: 0, newest, release: () => void this.holds-- };
    };
    const further = async () => {
      const shards = [...this.leaders.keys()].slice(1);
      return shards.map((shard) => ({ shard, holdLog: async () => hold(shard) }));
    };
    const parts = { disk: new SimulatedDisk(random), clock, holdLog: () => hold(0), further };
    const chunks: Buffer[] = [];
    const take = async (): Promise<void> => {
      for await (const chunk of createNodeBackup("data", { ...parts, ...more }, since)) {
        chunks.push(Buffer.from(chunk));
      }
    };
    await untilSettled(clock, take());
    assert.equal(this.holds, 0);
    return chunks;
  }
}

function named(chunks: readonly Buffer[], at = 0): NamedBackup {
  return { name: `backup-${at}`, chunks: Readable.from(chunks) };
}

function cutOf({ last, further }: BackupSummary): number[] {
  return [last, ...further].map(({ index }) => index);
}

const everyPair = [
  [0, 1, 2],
  [0, 1],
  [0, 2],
  [1, 2],
];
const cases = [
  { name: "equal clocks", skews: [0, 0, 0], groups: everyPair },
  { name: "clocks that differ a little", skews: [-9, 14, 0], groups: everyPair },
  { name: "clocks that differ by hours", skews: [-HOUR, HOUR, 0], groups: everyPair },
  { name: "all clocks ahead of the node's", skews: [HOUR, HOUR, 2 * HOUR], groups: everyPair },
  {
    name: "a shard that is far ahead alone",
    skews: [HOUR, -HOUR, 0],
    groups: [[0], [1, 2], [1, 2]],
  },
  { name: "servers that are behind", skews: [5, -300, 0], groups: everyPair, staleRead: 0.2 },
];

for (const { name, skews, groups, staleRead = 0 } of cases) {
  test(`clusterShardBackupBlocks() has all acknowledged records and causes, with ${name}`, async () => {
    const world = await new World(skews).start();
    world.faults.staleRead = staleRead;
    world.work(groups);
    const chain: Buffer[][] = [];
    let since: BackupEndPosition | undefined;
    for (let count = 0; count < 3; count++) {
      await world.clock.advance(30);
      const acknowledged = world.leaders.map(({ log }) => log.head);
      chain.push(await world.backup(since));
      const summary = await readBackups(chain.map(named));
      const cut = cutOf(summary);
      const isIn = ({ shard, index }: Written): boolean => index <= must(cut[shard]);
      assert.ok(acknowledged.every((index, shard) => index > 0 && isIn({ shard, index, time: 0 })));
      assert.deepEqual(
        world.causes.filter(([cause, effect]) => isIn(effect) && !isIn(cause)),
        [],
      );
      assert.ok(summary.from <= summary.until);
      since = endOfBackup(summary);
    }
    await world.rest();
  });
}

test("clusterShardBackupBlocks() waits while shards keep the time of a clock that was ahead", async () => {
  const world = await new World([800, 0, 0]).start();
  const ahead = await untilSettled(world.clock, world.write(0));
  await untilSettled(world.clock, world.write(1, [ahead]));
  world.work([
    [1, 2],
    [1, 2],
  ]);
  const cut = cutOf(await readBackup(named(await world.backup())));
  await world.rest();
  assert.ok(world.clock.now() > ahead.time);
  const isIn = ({ shard, index }: Written): boolean => index <= must(cut[shard]);
  assert.deepEqual(
    world.causes.filter(([cause, effect]) => isIn(effect) && !isIn(cause)),
    [],
  );
});

test("clusterShardBackupBlocks() continues after an empty shard, and reports unsupported cases", async () => {
  const world = await new World([0, 0]).start();
  await untilSettled(world.clock, world.write(0));
  const full = await world.backup();
  const since = endOfBackup(await readBackup(named(full)));
  for (let count = 0; count < 3; count++) await untilSettled(world.clock, world.write(1));
  const newer = await world.backup(since);
  assert.deepEqual(cutOf(await readBackups([full, newer].map(named))), [1, 3]);

  const read = async (...args: Parameters<World["backup"]>) => {
    return readBackup(named(await world.backup(...args)));
  };
  const alone = { further: async () => [] };
  await assert.rejects(
    read(since, alone),
    /has one shard, but the previous backup has the shards 0, 1/,
  );
  const single = await world.backup(undefined, alone);
  await assert.rejects(
    readBackups([single, newer].map(named)),
    /has shard 1, but backup-0 has one/,
  );
  const behindSingle = await world.backup({ ...since, further: [] }, alone);
  await assert.rejects(readBackups([full, behindSingle].map(named)), /has one shard, but backup-0/);
  const further = () => Promise.reject(new CronosError("UNAVAILABLE", "Shard 1 is not running"));
  await assert.rejects(read(undefined, { further }), /not finished: Shard 1 is not running/);
  await untilSettled(world.clock, must(world.leaders[1]).log.trim(logIndex(3)));
  await assert.rejects(read(since), /Shard 1: The log lacks the required.*--log-keep/);
  await assert.rejects(read(), /trimmed during the backup.*--log-keep\. Shard 1/);
});

test("createBackup() refuses the directory of a node whose shards are not aligned", async () => {
  const parts = { disk: new SimulatedDisk(new SeededRandom(1)), clock: new SimulatedClock() };
  await parts.disk.makeDirectory("data/shards/1");
  await nodeStateFile(parts.disk, "data").write({ log: "today" });
  const message = /shards are at different points in time: use the HTTP address of a running node/;
  await assert.rejects(createBackup("data", parts), { code: "INVALID_ARGUMENT", message });
});
