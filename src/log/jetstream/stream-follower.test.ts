import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { seeds } from "../../../test/support/torture.ts";
import { SimulatedStream, noFaults, untilSettled } from "../../../test/support/simulated-stream.ts";
import { isCronosError } from "../../base/errors.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import type { Log } from "../log.ts";
import { openJetstreamLog } from "./jetstream-log.ts";
import { isDivergedHistoryError } from "./local-history.ts";
import type { RecordIdentity } from "./local-history.ts";
import { StreamFollower } from "./stream-follower.ts";

const clock = new SimulatedClock();
const random = new SeededRandom(5);
const calm = { clock, random, faults: noFaults };

async function write(stream: SimulatedStream, count: number): Promise<Log> {
  const options = { stream: stream.connect(calm), clock, random, epoch: epoch(1) };
  const log = await untilSettled(clock, openJetstreamLog(options));
  const last = log.head + count;
  for (let index = log.head + 1; index <= last; index++) {
    const chunks = [Buffer.from(`body ${index}`)];
    const record = { index: logIndex(index), time: index, epoch: epoch(1), chunks };
    await untilSettled(clock, log.append(record));
  }
  return log;
}

/** Reads up to record `last` and returns the indexes received. */
async function readTo(follower: StreamFollower, last: number): Promise<number[]> {
  const found: number[] = [];
  while (found.at(-1) !== last) {
    for (const { index, body } of await untilSettled(clock, follower.next())) {
      assert.equal(Buffer.from(body).toString(), `body ${index}`);
      found.push(index);
    }
  }
  return found;
}

function upTo(from: number, to: number): number[] {
  return Array.from({ length: to - from + 1 }, (_, at) => from + at);
}

test("StreamFollower continues across the fences of new writers, and never fences a writer", async () => {
  const stream = new SimulatedStream();
  const follower = new StreamFollower({
    stream: stream.connect(calm),
    clock,
    from: logIndex(1),
  });
  assert.deepEqual(await untilSettled(clock, follower.next()), []);
  await write(stream, 10);
  assert.deepEqual(await readTo(follower, 10), upTo(1, 10));
  await write(stream, 0);
  const log = await write(stream, 20);
  assert.deepEqual(await readTo(follower, 30), upTo(11, 30));
  const chunks = [Buffer.from("body 31")];
  const next = { index: logIndex(31), time: 31, epoch: epoch(1), chunks };
  await untilSettled(clock, log.append(next));
  assert.deepEqual(await readTo(follower, 31), [31]);
  follower.close();
});

test("StreamFollower begins anywhere in the log", async () => {
  const stream = new SimulatedStream();
  await write(stream, 20);
  const log = await write(stream, 20);
  const start = (from: number) => {
    const connection = stream.connect(calm);
    return new StreamFollower({ stream: connection, clock, from: logIndex(from) });
  };
  for (const from of [1, 2, 20, 21, 40]) {
    assert.deepEqual(await readTo(start(from), 40), upTo(from, 40));
  }
  // This also works when the newest writer's fence has been trimmed.
  await untilSettled(clock, log.trim(logIndex(30)));
  assert.deepEqual(await readTo(start(30), 40), upTo(30, 40));
  const isTrimmed = (error: unknown) => isCronosError(error, "OUT_OF_RANGE");
  await assert.rejects(untilSettled(clock, start(29).next()), isTrimmed);
  const waiting = start(41);
  assert.deepEqual(await untilSettled(clock, waiting.next()), []);
  await write(stream, 1);
  assert.deepEqual(await readTo(waiting, 41), [41]);
});

test("StreamFollower skips no record on a faulty network", async () => {
  for (const seed of seeds(20)) {
    const stream = new SimulatedStream();
    await write(stream, 5);
    const faults = { ...noFaults, lostAnswer: 0.3, noAnswerToRead: 0.2, staleRead: 0.5 };
    const connection = stream.connect({ clock, random: new SeededRandom(seed), faults });
    const follower = new StreamFollower({ stream: connection, clock, from: logIndex(3) });
    assert.deepEqual(await readTo(follower, 5), [3, 4, 5]);
    await write(stream, 60);
    await write(stream, 40);
    assert.deepEqual(await readTo(follower, 105), upTo(6, 105));
  }
});

test("StreamFollower reports records that were trimmed before it read them", async () => {
  const stream = new SimulatedStream();
  const log = await write(stream, 10);
  const connection = stream.connect(calm);
  const follower = new StreamFollower({ stream: connection, clock, from: logIndex(1) });
  await readTo(follower, 10);
  connection.isGone = true;
  await write(stream, 100);
  await untilSettled(clock, (await write(stream, 1)).trim(logIndex(90)));
  await log.close();
  connection.isGone = false;
  const next = async (): Promise<void> => {
    for (;;) await follower.next();
  };
  const isTrimmed = (error: unknown) => isCronosError(error, "OUT_OF_RANGE");
  await assert.rejects(untilSettled(clock, next()), isTrimmed);
});

test("StreamFollower reopens a feed that stalls although the stream has more messages", async () => {
  const stream = new SimulatedStream();
  await write(stream, 5);
  const connection = stream.connect({ ...calm, faults: { ...noFaults, stalledFeed: 1 } });
  const follower = new StreamFollower({ stream: connection, clock, from: logIndex(1) });
  assert.deepEqual(await untilSettled(clock, follower.next()), []);
  connection.faults = noFaults;
  assert.deepEqual(await readTo(follower, 5), upTo(1, 5));
  follower.close();
});

test("StreamFollower.close() ends the search for the first record, without a feed", async (t) => {
  const stream = new SimulatedStream();
  await write(stream, 3);
  const connection = stream.connect(calm);
  const feeds = t.mock.method(connection, "follow");
  const follower = new StreamFollower({ stream: connection, clock, from: logIndex(4) });
  const next = follower.next();
  follower.close();
  // The clock stands still, so no request is answered.
  assert.deepEqual(await Promise.race([next, setImmediate("it waits")]), []);
  await clock.advance(1_000);
  assert.equal(feeds.mock.callCount(), 0);
});

/**
 * Returns a follower that has read five records. The stream has then lost `lostCount` of them, and
 * a new writer has continued the log and trimmed everything before record 6.
 */
async function followerBeforeTrimmedFence(lostCount: number): Promise<StreamFollower> {
  const stream = new SimulatedStream();
  await write(stream, 5);
  const history = {
    newest: undefined as RecordIdentity | undefined,
    add: (record: RecordIdentity): void => void (history.newest = record),
    save: async () => {},
  };
  const connection = stream.connect(calm);
  const follower = new StreamFollower({ stream: connection, clock, from: logIndex(1), history });
  await readTo(follower, 5);
  stream.loseAfter(stream.lastSequence - lostCount);
  const log = await write(stream, 0);
  for (let index = log.head + 1; index <= 8; index++) {
    const chunks = [Buffer.from(`body ${index}`)];
    const record = { index: logIndex(index), time: 100, epoch: epoch(1), chunks };
    await untilSettled(clock, log.append(record));
  }
  await untilSettled(clock, log.trim(logIndex(6)));
  return follower;
}

test("StreamFollower continues if only the fence before its next record was trimmed", async () => {
  const follower = await followerBeforeTrimmedFence(0);
  assert.deepEqual(await readTo(follower, 8), [6, 7, 8]);
  follower.close();
});

test("StreamFollower detects lost records if the log was trimmed up to its next record", async () => {
  const follower = await followerBeforeTrimmedFence(2);
  await assert.rejects(readTo(follower, 8), isDivergedHistoryError);
  follower.close();
});
