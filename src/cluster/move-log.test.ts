import assert from "node:assert/strict";
import { test } from "node:test";
import { noFaults, SimulatedStream, untilSettled } from "../../test/support/simulated-stream.ts";
import type { SimulatedStreamConnection } from "../../test/support/simulated-stream.ts";
import { hasCode } from "../../test/support/test-shard.ts";
import { epoch, logIndex } from "../base/ids.ts";
import { openJetstreamLog } from "../log/jetstream/jetstream-log.ts";
import { StreamFollower } from "../log/jetstream/stream-follower.ts";
import type { Log, LogRecord } from "../log/log.ts";
import { openSegmentLog } from "../log/segments/segment-log.ts";
import type { SegmentLog } from "../log/segments/segment-log.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { SimulatedDisk } from "../ports/simulated-disk.ts";
import { LeaderLease } from "./leader-lease.ts";
import { moveLogToCluster } from "./move-log.ts";

const clock = new SimulatedClock();
const random = new SeededRandom(7);

async function ownLog(name: string, count: number): Promise<SegmentLog> {
  const disk = new SimulatedDisk(random);
  const log = await openSegmentLog("/log", { disk, clock, random });
  await fill(log, name, count);
  return log;
}

async function fill(log: Log, name: string, count: number): Promise<void> {
  for (let added = 0; added < count; added++) await append(log, Buffer.from(`${name}${log.head}`));
}

function append(log: Log, body: Uint8Array): Promise<void> {
  const index = logIndex(log.head + 1);
  return log.append({ index, time: index * 10, epoch: epoch(3), chunks: [body] });
}

class Cluster {
  readonly log = new SimulatedStream();
  readonly leases = new SimulatedStream();

  connect(): SimulatedStreamConnection {
    return this.log.connect({ clock, random, faults: noFaults });
  }

  lease(node: string): LeaderLease {
    const stream = this.leases.connect({ clock, random, faults: noFaults });
    return new LeaderLease({ stream, clock, random, node });
  }

  move(own: SegmentLog, node: string, stream = this.connect()): Promise<void> {
    const leases = this.leases.connect({ clock, random, faults: noFaults });
    return moveLogToCluster({ own, stream, leases, node, clock, random });
  }

  /** Opens the log as the next leader would. */
  open(): Promise<Log> {
    const stream = this.connect();
    return untilSettled(clock, openJetstreamLog({ stream, clock, random, epoch: epoch(99) }));
  }
}

async function bodies(records: AsyncIterable<LogRecord>): Promise<string> {
  const found: string[] = [];
  for await (const { index, body } of records) found.push(`${index}:${String(Buffer.from(body))}`);
  return found.join(" ");
}

test("moveLogToCluster() keeps indexes, times and records, and the next leader continues the log", async () => {
  const cluster = new Cluster();
  const own = await ownLog("a", 40);
  await untilSettled(clock, cluster.move(own, "n1"));
  const log = await cluster.open();
  assert.deepEqual([log.first, log.head, log.headTime, log.headEpoch], [1, 40, 400, 3]);
  const moved = await untilSettled(clock, bodies(log.read(log.first)));
  assert.equal(moved, await bodies(own.read(own.first)));
  await untilSettled(clock, append(log, Buffer.from("next")));
  // The log is still recognized after the cluster has appended to it.
  await untilSettled(clock, cluster.move(own, "n1"));
  assert.equal(cluster.lease("n2").claim.node, "");
});

test("moveLogToCluster() begins a log in the middle, which a new node finds trimmed", async () => {
  const cluster = new Cluster();
  const waiting = new StreamFollower({ stream: cluster.connect(), clock, from: logIndex(1) });
  assert.deepEqual(await untilSettled(clock, waiting.next()), []);
  const own = await ownLog("a", 3);
  await append(own, Buffer.alloc(3 * 1024 * 1024));
  // The log's time must be preserved even if all records were trimmed.
  await own.trim(logIndex(own.head + 1));
  await untilSettled(clock, cluster.move(own, "n1"));
  await fill(own, "a", 2);
  await untilSettled(clock, cluster.move(own, "n1"));
  const log = await cluster.open();
  assert.deepEqual([log.first, log.head], [5, 7]);
  assert.equal(await untilSettled(clock, bodies(log.read(log.first))), "5: 6:a5 7:a6");
  const late = new StreamFollower({ stream: cluster.connect(), clock, from: logIndex(1) });
  for (const follower of [waiting, late]) {
    await assert.rejects(untilSettled(clock, follower.next()), hasCode("OUT_OF_RANGE"));
  }
});

test("moveLogToCluster() resumes after an interruption, and leaves other logs alone", async () => {
  const cluster = new Cluster();
  const own = await ownLog("a", 40);
  const other = await ownLog("b", 40);
  const broken = cluster.connect();
  broken.faults = { ...noFaults, delayMsMax: 10 };
  const moving = cluster.move(own, "n1", broken);
  while (cluster.log.lastSequence < 30) await clock.advance(1);
  broken.isGone = true;
  broken.faults = { ...noFaults, lostMessage: 1 };
  await assert.rejects(untilSettled(clock, moving), hasCode("UNAVAILABLE"));
  await assert.rejects(untilSettled(clock, cluster.move(other, "n2")), hasCode("INVALID_ARGUMENT"));
  await untilSettled(clock, cluster.move(own, "n1"));
  await assert.rejects(untilSettled(clock, cluster.move(other, "n2")), hasCode("INVALID_ARGUMENT"));
  const log = await cluster.open();
  const moved = await untilSettled(clock, bodies(log.read(log.first)));
  assert.equal(moved, await bodies(own.read(own.first)));
});

test("if two databases are moved in at once, exactly one becomes the cluster's", async () => {
  for (let round = 0; round < 20; round++) {
    const cluster = new Cluster();
    const logs = [await ownLog("a", 5 + round), await ownLog("b", 7)];
    const moves = logs.map(async (own, at) => {
      await new Promise<void>((resolve) => void clock.after(random.below(30), resolve));
      return cluster.move(own, `n${at}`);
    });
    const results = await untilSettled(clock, Promise.allSettled(moves));
    const winner = results.findIndex(({ status }) => status === "fulfilled");
    assert.deepEqual(results.map(({ status }) => status).toSorted(), ["fulfilled", "rejected"]);
    const log = await cluster.open();
    const moved = await untilSettled(clock, bodies(log.read(log.first)));
    const own = logs[winner];
    assert.equal(moved, own && (await bodies(own.read(own.first))));
  }
});

test("moveLogToCluster() is refused while another node leads, and waits for a failed leader's lease", async () => {
  const cluster = new Cluster();
  const own = await ownLog("a", 5);
  const lease = cluster.lease("n2");
  assert.equal(await untilSettled(clock, lease.take(0)), true);
  const refused = untilSettled(clock, cluster.move(own, "n1"));
  await Promise.all([
    assert.rejects(refused, hasCode("UNAVAILABLE")),
    clock.advance(500).then(() => lease.renew()),
  ]);
  assert.equal(cluster.log.lastSequence, 0);
  await untilSettled(clock, cluster.move(own, "n1"));
  assert.equal((await cluster.open()).head, 5);
});
