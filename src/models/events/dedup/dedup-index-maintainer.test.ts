import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../../../test/support/until.ts";
import { CronosError } from "../../../base/errors.ts";
import { epoch } from "../../../base/ids.ts";
import { finishSteps } from "../../../base/steps.ts";
import { MemoryLog } from "../../../log/memory/memory-log.ts";
import { SimulatedClock } from "../../../ports/simulated-clock.ts";
import { Shard } from "../../../shard/shard.ts";
import { openMemoryTree } from "../../../store/memory/memory-tree.ts";
import { TopicCatalog } from "../topics/catalog.ts";
import { COVERED_PARTITIONS_PER_OPERATION } from "./coverage-writer.ts";
import { DedupIndexMaintainer, readCoveredOffset } from "./dedup-index-maintainer.ts";
import { TABLE_ENTRIES_MAX } from "./dedup-table.ts";
import { EventList } from "../messages/event-list.ts";
import { restorePartitionCounters } from "../topics/partition-checkpoint.ts";
import { Publisher } from "../publish/publish.ts";
import { dedupIndexedOffsetKey, partitionRowKey } from "../topics/rows.ts";
import type { TopicSettings } from "../topics/topic.ts";

const hour = 3_600_000;
const defaults: TopicSettings = {
  partitions: 2,
  retentionMs: 0,
  retentionBytes: 0,
  dedupTtlMs: hour,
  maxAttempts: 5,
  ackTimeoutMs: 1000,
  retryBackoffMs: 1000,
};

function turn(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve);
  });
}

/** A minimal database that can publish. Its log survives a simulated crash. */
class Database {
  readonly clock: SimulatedClock;
  readonly shard: Shard;
  readonly catalog = new TopicCatalog(defaults, {
    onCreated: () => {},
    onRemoved: () => {},
    onPartitions: () => {},
  });
  readonly maintenance: DedupIndexMaintainer;
  readonly #publisher: Publisher;
  readonly #list = new EventList();

  constructor(clock: SimulatedClock, shard: Shard) {
    this.clock = clock;
    this.shard = shard;
    this.maintenance = new DedupIndexMaintainer(shard, clock, this.catalog);
    this.#publisher = new Publisher(this.catalog, this.maintenance.index, {
      wallNow: () => clock.now(),
      onPublished: (partition, { bytes }) => this.maintenance.published(partition, bytes),
      onScheduled: () => {},
      onFired: () => {},
      onDurable: () => {},
    });
    shard.attach({
      rebuild: () => {
        this.#load();
        this.maintenance.rolledBack(shard.tip);
      },
    });
    this.#load();
    finishSteps(this.maintenance.load());
    this.maintenance.start();
  }

  static async open(log: MemoryLog, clock: SimulatedClock): Promise<Database> {
    const base = openMemoryTree();
    const sizes = { groupCommit: true, memtableBytesMax: 256 * 1024 * 1024 };
    return new Database(clock, await Shard.open({ log, base, clock, epoch: epoch(1), ...sizes }));
  }

  #load(): void {
    this.catalog.load(this.shard.tip);
    for (const topic of this.catalog.topics()) {
      for (const partition of topic.partitions) restorePartitionCounters(this.shard.tip, partition);
    }
  }

  /** Publishes the ids and returns the number of duplicates. */
  publish(
    ids: readonly string[],
    options: { readonly size?: number; readonly allowDuplicate?: boolean } = {},
  ): number {
    const payload = Buffer.alloc(options.size ?? 1);
    const at = this.clock.now() + 1000 * hour;
    this.#list.encodeAll(ids.map((id) => ({ topic: "t", id, at, payload })));
    return this.shard.run((tx) => {
      const knownIds = options.allowDuplicate === true ? "allow" : "refuse";
      return this.#publisher.publish(tx, this.#list, { namespaceId: 0, knownIds }).duplicates;
    });
  }

  /** Publishes the id to each of many topics, and returns the number of duplicates. */
  publishWidely(id: string): number {
    const event = { id, at: this.clock.now() + hour, payload: "x" };
    this.#list.encodeAll(Array.from({ length: 1500 }, (_, n) => ({ ...event, topic: `t${n}` })));
    return this.shard.run(
      (tx) => this.#publisher.publish(tx, this.#list, { namespaceId: 0 }).duplicates,
    );
  }

  /** The number of events whose ids a start need not read. */
  get covered(): number {
    const partitions = Array.from(this.catalog.topics()).flatMap((topic) => topic.partitions);
    return partitions.reduce((sum, it) => sum + readCoveredOffset(this.shard.tip, it), 0);
  }

  /** Publishes one id and returns the offset in its receipt. */
  offset(id: string): number {
    this.publish([id]);
    return this.#publisher.outcome.offset[0] as number;
  }

  publishRange(from: number, to: number): number {
    let duplicates = 0;
    for (let start = from; start < to; start += 1000) {
      const count = Math.min(1000, to - start);
      duplicates += this.publish(Array.from({ length: count }, (_, k) => `id-${start + k}`));
    }
    return duplicates;
  }

  /** Waits until all background work is finished and durable. */
  async settle(): Promise<void> {
    await until(() => !this.maintenance.index.hasWork, { everyTurn: true });
    await this.shard.tipDurable();
  }

  get figures(): unknown {
    return this.catalog.get("t").partitions.map(({ nextOffset, bytes, pending }) => {
      return { nextOffset, bytes, pending };
    });
  }

  get reach(): number {
    const value = this.shard.tip.get(dedupIndexedOffsetKey(1, 0));
    return value === undefined ? 0 : Buffer.from(value).readUIntLE(0, 6);
  }

  /** Simulates a crash, which only the durable records survive. */
  async kill(): Promise<void> {
    this.maintenance.close();
    await this.shard.tipDurable();
  }
}

test("DedupIndexMaintainer.start() knows the ids of stored blocks", async () => {
  const log = new MemoryLog();
  const clock = new SimulatedClock();
  let database = await Database.open(log, clock);
  assert.equal(database.publishRange(0, 1000), 0);
  await database.kill();
  database = await Database.open(log, clock);
  assert.equal(database.publishRange(0, 1000), 1000);
  assert.equal(database.publishRange(1000, 1010), 0);
});

test("DedupIndexMaintainer.start() does not advance the coverage too early when the ids fill several tables", async () => {
  const log = new MemoryLog();
  const clock = new SimulatedClock();
  const count = TABLE_ENTRIES_MAX + 20_000;
  let database = await Database.open(log, clock);
  // The process crashes before a segment is written, so all ids must be read from blocks.
  assert.equal(database.publishRange(0, count), 0);
  await database.kill();
  database = await Database.open(log, clock);
  // The process crashes again after the first of two tables is written.
  await until(() => database.maintenance.index.segments > 0, { everyTurn: true });
  assert.equal(database.reach, 0);
  await database.kill();
  database = await Database.open(log, clock);
  await database.settle();
  assert.ok(database.reach > 0);
  const sample = Array.from({ length: count / 64 }, (_, k) => `id-${k * 64}`);
  assert.equal(database.publish(sample), sample.length);
});

test("DedupIndexMaintainer.published() flushes ids before too many uncovered bytes accumulate", async () => {
  const log = new MemoryLog();
  const clock = new SimulatedClock();
  let database = await Database.open(log, clock);
  const ids = Array.from({ length: 40 }, (_, k) => `large-${k}`);
  for (const id of ids) database.publish([id], { size: 2 * 1024 * 1024 });
  await database.settle();
  assert.equal(database.maintenance.index.segments, 1);
  assert.ok(database.reach > 0);
  const figures = database.figures;
  assert.ok(database.shard.tip.get(partitionRowKey(1, 0)), "checkpoint");
  await database.kill();
  database = await Database.open(log, clock);
  assert.deepEqual(database.figures, figures);
  assert.equal(database.publish(ids), ids.length);
});

test("DedupIndexMaintainer gives a duplicate the original's offset after a restart", async () => {
  const log = new MemoryLog();
  const clock = new SimulatedClock();
  let database = await Database.open(log, clock);
  const first = database.offset("a");
  database.maintenance.index.freeze();
  database.publish(["b"]);
  await database.settle();
  for (let k = 0; k < 5; k++) database.publish(["a"], { allowDuplicate: true });
  assert.equal(database.offset("a"), first);
  await database.kill();
  database = await Database.open(log, clock);
  assert.equal(database.offset("a"), first);
});

test("DedupIndexMaintainer.published() also advances the coverage over repeated ids", async () => {
  const database = await Database.open(new MemoryLog(), new SimulatedClock());
  database.publish(["a", "b", "c", "d"]);
  database.maintenance.index.freeze();
  await database.settle();
  for (let k = 0; k < 40; k++) {
    database.publish(["a", "b"], { size: 1024 * 1024, allowDuplicate: true });
  }
  await turn();
  await turn();
  assert.ok(database.reach > 30);
});

test("DedupIndexMaintainer.expire() drops segments that are too old", async () => {
  const clock = new SimulatedClock();
  const database = await Database.open(new MemoryLog(), clock);
  for (let k = 0; k < 5; k++) {
    assert.equal(database.publishRange(0, 100), 0);
    assert.equal(database.publishRange(0, 100), 100);
    database.maintenance.index.freeze();
    database.publish([`more-${k}`]);
    await database.settle();
    assert.ok(database.maintenance.index.segments <= 2);
    clock.step(hour);
    database.maintenance.expire(clock.now() - hour + 1);
  }
});

test("DedupIndexMaintainer stays exact when the log fails", async () => {
  const log = new MemoryLog();
  const clock = new SimulatedClock();
  const database = await Database.open(log, clock);
  database.publishRange(0, 1000);
  await database.shard.tipDurable();
  log.hold();
  database.publishRange(1000, 2000);
  database.maintenance.index.freeze();
  const lost = database.shard.tipDurable();
  log.failNext(new CronosError("DISK_FULL", "Disk is full"));
  log.release();
  await assert.rejects(lost);
  await clock.advance(1000);
  assert.equal(database.publishRange(0, 1000), 1000);
  assert.equal(database.publishRange(1500, 2500), 0);
  await database.settle();
  await database.kill();
  const next = await Database.open(log, clock);
  assert.equal(next.publishRange(0, 1000), 1000);
  assert.equal(next.publishRange(1500, 2500), 1000);
  assert.equal(next.publishRange(1000, 1500), 0);
});

test("the coverage of many partitions is stored in several operations", async () => {
  const database = await Database.open(new MemoryLog(), new SimulatedClock());
  database.publishWidely("a");
  let before = 0;
  await database.maintenance.writeAdded(async () => {
    assert.ok(database.covered - before <= COVERED_PARTITIONS_PER_OPERATION);
    before = database.covered;
  });
  assert.equal(database.covered, 1500);
});

test("a crash between the operations of a coverage loses no id", async () => {
  const log = new MemoryLog();
  const clock = new SimulatedClock();
  const crashed = await Database.open(log, clock);
  crashed.publishWidely("a");
  crashed.maintenance.index.freeze();
  crashed.publishWidely("b");
  await until(() => crashed.covered > 0, { everyTurn: true });
  await crashed.kill();
  assert.ok(crashed.covered < 1500);
  const database = await Database.open(log, clock);
  assert.equal(database.publishWidely("a"), 1500);
  assert.equal(database.publishWidely("b"), 1500);
});

test("the coverage of a held topic follows with the next table", async () => {
  const database = await Database.open(new MemoryLog(), new SimulatedClock());
  database.publishWidely("a");
  const held = database.catalog.get("t7");
  held.isHeld = true;
  await database.maintenance.writeAdded(turn);
  assert.equal(database.covered, 1499);
  held.isHeld = false;
  database.publish(["b"]);
  await database.maintenance.writeAdded(turn);
  assert.equal(database.covered, 1501);
});
