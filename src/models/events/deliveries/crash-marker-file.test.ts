import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { waitForIdle } from "../../../../test/support/engine-fixture.ts";
import { EventsShard } from "../../../../test/support/events-shard.ts";
import { logIndex } from "../../../base/ids.ts";
import type { FileWriter } from "../../../ports/disk.ts";
import { SimulatedClock } from "../../../ports/simulated-clock.ts";
import type { Delivery } from "../groups/group.ts";
import { CrashMarkerFile } from "./crash-marker-file.ts";
import { BYTES_PER_CRASH_MARKER } from "../groups/crash-marker.ts";

/** A file in memory that counts writes, and fails them on request. */
class MarksFile implements FileWriter {
  bytes = Buffer.alloc(0);
  writes = 0;
  isBroken = false;

  read(into: Uint8Array, position: number): number {
    if (this.isBroken) throw new Error("Broken");
    const part = this.bytes.subarray(position, position + into.length);
    into.set(part);
    return part.length;
  }

  write(bytes: Uint8Array, position: number): void {
    if (this.isBroken) throw new Error("Broken");
    this.writes++;
    const size = Math.max(this.bytes.length, position + bytes.length);
    this.bytes = Buffer.concat([this.bytes], size);
    this.bytes.set(bytes, position);
  }

  close(): void {}
}

/** Deliveries of one event each to a consumer in this process, in the order of their offsets. */
async function handedOut(t: TestContext, count: number): Promise<readonly Delivery[]> {
  const db = await EventsShard.open({ partitions: 1 });
  t.after(() => db.close());
  const at = db.clock.now();
  const events = Array.from({ length: count }, (_, k) => ({
    topic: "t",
    id: `e${k}`,
    at,
    payload: "p",
    meta: {},
  }));
  await db.publish(events);
  const deliveries: Delivery[] = [];
  const request = {
    topic: "t",
    group: "g",
    partition: undefined,
    from: "earliest",
    replay: false,
    credits: 1000,
    subscriptionId: undefined,
    batchSize: 1,
    handlers: undefined,
    heldIds: undefined,
  } as const;
  const member = await db.model.consumers.subscribe(request, {
    deliver: (delivery) => deliveries.push(delivery) > 0,
    ended: () => {},
  });
  member.want(count);
  db.model.dispatcher.requestPump(member.group);
  await waitForIdle();
  assert.equal(deliveries.length, count);
  return deliveries;
}

/** A stub with the shard members that CrashMarkerFile uses. */
class Log {
  tipDurable = (): Promise<void> => Promise.resolve();
  lastIndex = logIndex(10);
  written = 5;
}

function opened(marks: FileWriter | undefined, shard = new Log()): CrashMarkerFile {
  const inWork = new CrashMarkerFile({ shard, clock: new SimulatedClock(), marks });
  inWork.load().forget();
  return inWork;
}

/**
 * Returns the offsets of the failed and the acknowledged events that the next process would find.
 */
function left(file: MarksFile, lastIndex = 10): readonly [number[], number[]] {
  const copy = new MarksFile();
  copy.bytes = Buffer.from(file.bytes);
  const shard = new Log();
  shard.lastIndex = logIndex(lastIndex);
  const clock = new SimulatedClock();
  const { failed, acknowledged } = new CrashMarkerFile({ shard, clock, marks: copy }).load();
  const offsets = (marks: typeof failed): number[] => {
    return marks.map(({ offset }) => offset).toSorted((a, b) => a - b);
  };
  return [offsets(failed), offsets(acknowledged)];
}

test("the marks record which events handlers have started and acknowledged", async (t) => {
  const [a, b, c] = (await handedOut(t, 3)) as [Delivery, Delivery, Delivery];
  const file = new MarksFile();
  const inWork = opened(file);
  assert.deepEqual(left(file), [[], []]);
  inWork.started(a);
  inWork.started(b);
  assert.deepEqual(left(file), [[0, 1], []]);
  inWork.answered(a, "acknowledged");
  assert.deepEqual(left(file), [[1], [0]]);
  inWork.answered(b, "postponed");
  assert.deepEqual(left(file), [[], [0]]);
  inWork.started(c);
  assert.deepEqual(left(file), [[2], [0]]);
  inWork.close();
  assert.deepEqual(left(file), [[], []]);
  inWork.answered(c, "acknowledged");
  inWork.started(a);
  assert.deepEqual(left(file), [[], []]);
});

test("a handler goes from one event to the next with one write", async (t) => {
  const deliveries = await handedOut(t, 50);
  const file = new MarksFile();
  const inWork = opened(file);
  const { writes } = file;
  let before: Delivery | undefined;
  for (const [offset, delivery] of deliveries.entries()) {
    inWork.started(delivery, before);
    if (before !== undefined) inWork.answered(before, "acknowledged");
    assert.deepEqual(left(file), [[offset], Array.from({ length: offset }, (_, n) => n)]);
    before = delivery;
  }
  assert.equal(file.writes - writes, 50);
});

test("a loop that takes many events in one tick records the last one when the tick ends", async (t) => {
  const deliveries = await handedOut(t, 50);
  const file = new MarksFile();
  const inWork = opened(file);
  const { writes } = file;
  for (const [offset, delivery] of deliveries.entries()) {
    inWork.started(delivery);
    assert.deepEqual(left(file), [[offset], Array.from({ length: offset }, (_, n) => n)]);
    inWork.answered(delivery, "acknowledged");
    if (offset < 16) assert.deepEqual(left(file)[0], [], "It is told at once");
  }
  assert.equal(file.writes - writes, 50 + 16);
  await waitForIdle();
  assert.equal(file.writes - writes, 50 + 16 + 1);
  assert.deepEqual(left(file)[0], []);
});

test("an acknowledgement is ignored if the writes before it were lost", async (t) => {
  const [a, b, c] = (await handedOut(t, 3)) as [Delivery, Delivery, Delivery];
  const file = new MarksFile();
  const log = new Log();
  const inWork = opened(file, log);
  inWork.started(a);
  inWork.answered(a, "acknowledged");
  inWork.started(b);
  log.written++;
  log.lastIndex = logIndex(11);
  inWork.started(c, b);
  inWork.answered(b, "acknowledged");
  assert.deepEqual(left(file, 11), [[2], [0, 1]]);
  assert.deepEqual(left(file, 10), [[2], [0]], "b comes again, and has not failed");
  inWork.answered(c, "acknowledged");
  assert.deepEqual(left(file, 11), [[], [0, 1, 2]]);
});

test("marks stay until the outcome of their events is durable", async (t) => {
  const deliveries = await handedOut(t, 4);
  const [a, b, c, d] = deliveries as [Delivery, Delivery, Delivery, Delivery];
  const file = new MarksFile();
  const log = new Log();
  const inWork = opened(file, log);
  for (const isLost of [false, true]) {
    let end = (): void => {};
    const durable = new Promise<void>((resolve, reject) => {
      end = isLost ? () => reject(new Error("Lost")) : resolve;
    });
    log.tipDurable = () => durable;
    inWork.started(a);
    inWork.started(b);
    inWork.started(c, a);
    inWork.answered(a, "acknowledged");
    for (const delivery of [a, b, c]) inWork.dropped(delivery);
    inWork.started(d);
    await waitForIdle();
    assert.deepEqual(left(file), [[1, 2, 3], [0]]);
    end();
    await waitForIdle();
    // A settled event may keep its mark, because the stored rows show that it is settled.
    assert.deepEqual(
      left(file)[0].filter((offset) => offset > 0),
      [3],
    );
    if (isLost) assert.deepEqual(left(file), [[3], []]);
    log.tipDurable = async () => {};
    inWork.dropped(d);
    await waitForIdle();
  }
  assert.equal(file.bytes.length, 64 + 4 * BYTES_PER_CRASH_MARKER, "Places are used again");
});

test("the marks of the previous process stay until forget() is called", async (t) => {
  const [a, b, c] = (await handedOut(t, 3)) as [Delivery, Delivery, Delivery];
  const file = new MarksFile();
  const before = opened(file);
  before.started(a);
  before.started(b);
  before.answered(a, "acknowledged");
  const inWork = new CrashMarkerFile({
    shard: new Log(),
    clock: new SimulatedClock(),
    marks: file,
  });
  const { failed, acknowledged, forget } = inWork.load();
  assert.deepEqual(
    [failed, acknowledged].map(([mark]) => [mark?.offset, mark?.attempt, mark?.partition]),
    [
      [1, 1, 0],
      [0, 1, 0],
    ],
  );
  inWork.started(c);
  assert.deepEqual(left(file), [[1, 2], [0]]);
  forget();
  assert.deepEqual(left(file), [[2], []]);
});

test("a failing or missing file does not stop handlers", async (t) => {
  const [a, b] = (await handedOut(t, 2)) as [Delivery, Delivery];
  const file = new MarksFile();
  file.isBroken = true;
  for (const inWork of [opened(file), opened(undefined)]) {
    inWork.started(a);
    inWork.started(b, a);
    inWork.answered(a, "acknowledged");
    inWork.dropped(a);
    inWork.dropped(b);
    inWork.close();
  }
});
