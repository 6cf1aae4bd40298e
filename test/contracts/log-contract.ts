/**
 * Tests that every implementation of the Log interface (src/log/log.ts) must pass. If a harness
 * omits a capability, such as reopening or fault injection, the tests that need it are skipped.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { isCronosError } from "../../src/base/errors.ts";
import { epoch, logIndex } from "../../src/base/ids.ts";
import type { Log, LogRecordToAppend, LogRecord } from "../../src/log/log.ts";

/** A log under test, with hooks for restarting it and injecting faults. */
export interface LogHarness {
  /** Returns the open log, which is a new instance after reopen() or kill(). */
  readonly log: () => Log;
  /** Closes the log and opens it again. */
  readonly reopen?: () => Promise<void>;
  /** Simulates kill -9 and reopens the log. */
  readonly kill?: () => Promise<void>;
  /** Makes all further calls of append() and recover() fail. */
  readonly breakAppends?: () => void;
  /** Removes the fault. Appends succeed again after recover(). */
  readonly heal?: () => void;
}

export type OpenHarness = (context: TestContext) => Promise<LogHarness>;

/** Defines the suite. `open` must provide a new, empty log for each test. */
export function logContract(name: string, open: OpenHarness): void {
  testEmpty(name, open);
  testAppend(name, open);
  testRead(name, open);
  testTrim(name, open);
  testFailure(name, open);
  testReopen(name, open);
}

function testEmpty(name: string, open: OpenHarness): void {
  test(`${name}: a new log is empty`, async (context) => {
    const log = (await open(context)).log();
    assert.equal(log.first, 1);
    assert.equal(log.head, 0);
    assert.equal(log.headTime, 0);
    assert.equal(log.headEpoch, 0);
    assert.deepEqual(await readBodies(log, 1), []);
    const stats = await log.stats();
    assert.equal(stats.firstIndex, 1);
    assert.equal(stats.headIndex, 0);
    await log.close();
  });
}

function testAppend(name: string, open: OpenHarness): void {
  test(`${name}: append() makes a record durable and moves the head`, async (context) => {
    const log = (await open(context)).log();
    await log.append(makeRecord(1, ["ab", "", "c"], { time: 1234, epoch: 5 }));
    assert.equal(log.head, 1);
    assert.equal(log.headTime, 1234);
    assert.equal(log.headEpoch, 5);
    const [record] = await readRecords(log, 1);
    assert.deepEqual(record, { index: 1, time: 1234, epoch: 5, body: "abc" });
    await log.close();
  });

  test(`${name}: sync() is fine at any time and moves nothing`, async (context) => {
    const log = (await open(context)).log();
    await log.sync();
    const appended = log.append(makeRecord(1, ["a"]));
    await log.sync();
    await appended;
    await Promise.all([log.sync(), log.sync()]);
    assert.equal(log.head, 1);
    assert.deepEqual(await readBodies(log, 1), ["a"]);
    await log.close();
  });

  test(`${name}: append() takes inFlightMax at once, which settle in order`, async (context) => {
    const log = (await open(context)).log();
    const settled: number[] = [];
    let index = 0;
    for (let round = 0; round < 5; round++) {
      const appends = Array.from({ length: log.inFlightMax }, () => {
        const mine = ++index;
        return log.append(makeRecord(mine, [`body ${mine}`])).then(() => {
          assert.ok(log.head >= mine, "the head is behind a settled append");
          settled.push(mine);
        });
      });
      await Promise.all(appends);
    }
    assert.deepEqual(settled, integerRange(1, index));
    assert.deepEqual(
      await readBodies(log, 1),
      integerRange(1, index).map((n) => `body ${n}`),
    );
    await log.close();
  });

  test(`${name}: append() takes an empty body and one of a megabyte`, async (context) => {
    const log = (await open(context)).log();
    const large = "0123456789abcdef".repeat(65_536);
    await log.append(makeRecord(1, []));
    await log.append(makeRecord(2, [large]));
    await log.append(makeRecord(3, ["small"]));
    assert.deepEqual(await readBodies(log, 1), ["", large, "small"]);
    await log.close();
  });

  test(`${name}: append() refuses a body over bodyBytesMax and goes on`, async (context) => {
    const log = (await open(context)).log();
    const chunk = Buffer.alloc(1024 * 1024);
    const chunks = new Array<Uint8Array>(Math.floor(log.bodyBytesMax / chunk.length) + 1);
    const tooLarge = { ...makeRecord(1, []), chunks: chunks.fill(chunk) };
    await assert.rejects(log.append(tooLarge), (error) => isCronosError(error, "TOO_LARGE"));
    await log.append(makeRecord(1, ["fits"]));
    assert.deepEqual(await readBodies(log, 1), ["fits"]);
    await log.close();
  });

  test(`${name}: onSync() reports when appends become durable`, async (context) => {
    const log = (await open(context)).log();
    const durations: number[] = [];
    log.onSync((durationMs) => durations.push(durationMs));
    await log.append(makeRecord(1, ["a"]));
    await log.append(makeRecord(2, ["b"]));
    const stats = await log.stats();
    await log.close();
    assert.ok(durations.length >= 1, "no sync was told of");
    assert.ok(durations.every((durationMs) => durationMs >= 0));
    assert.ok(stats.syncCount <= durations.length);
  });

  test(`${name}: a closed log refuses appends`, async (context) => {
    const log = (await open(context)).log();
    await log.close();
    await log.close();
    const refused = log.append(makeRecord(1, ["a"]));
    await assert.rejects(refused, (error) => isCronosError(error, "CLOSED"));
  });

  test(`${name}: close() waits for what is in flight`, async (context) => {
    const log = (await open(context)).log();
    const appends = [1, 2, 3].map((index) => log.append(makeRecord(index, ["a"])));
    await log.close();
    await Promise.all(appends);
    assert.equal(log.head, 3);
  });
}

function testRead(name: string, open: OpenHarness): void {
  test(`${name}: read() starts at any index and ends at the head`, async (context) => {
    const log = (await open(context)).log();
    await appendRecords(log, 1, 60);
    for (const from of [1, 2, 30, 59, 60]) {
      const records = await readRecords(log, from);
      assert.deepEqual(
        records.map(({ index }) => index),
        integerRange(from, 60),
      );
      assert.deepEqual(
        records.map(({ body }) => body),
        integerRange(from, 60).map(recordBodyFor),
      );
    }
    assert.deepEqual(await readRecords(log, 61), []);
    assert.deepEqual(await readRecords(log, 1000), []);
    await log.close();
  });

  test(`${name}: read() ends at the head of when it was called`, async (context) => {
    const log = (await open(context)).log();
    await appendRecords(log, 1, 3);
    const reading = log.read(logIndex(2));
    await appendRecords(log, 4, 8);
    const indexes: number[] = [];
    for await (const { index } of reading) indexes.push(index);
    assert.deepEqual(indexes, [2, 3]);
    await log.close();
  });

  test(`${name}: read() runs alongside appends and other readers`, async (context) => {
    const log = (await open(context)).log();
    await appendRecords(log, 1, 40);
    const readers = Promise.all([readRecords(log, 1), readRecords(log, 20), readRecords(log, 40)]);
    await appendRecords(log, 41, 80);
    const [all, half, last] = await readers;
    assert.deepEqual(
      all.map(({ index }) => index),
      integerRange(1, 40),
    );
    assert.deepEqual(
      half.map(({ index }) => index),
      integerRange(20, 40),
    );
    assert.deepEqual(
      last.map(({ index }) => index),
      [40],
    );
    await log.close();
  });

  test(`${name}: read() can be left early`, async (context) => {
    const log = (await open(context)).log();
    await appendRecords(log, 1, 10);
    for await (const { index } of log.read(logIndex(1))) if (index === 3) break;
    await appendRecords(log, 11, 12);
    await log.close();
  });
}

function testTrim(name: string, open: OpenHarness): void {
  test(`${name}: trim() forgets only what is before its index`, async (context) => {
    const log = (await open(context)).log();
    await appendRecords(log, 1, 50);
    await log.trim(logIndex(30));
    assert.ok(log.first <= 30, `first is ${log.first}`);
    assert.equal((await log.stats()).firstIndex, log.first);
    const kept = await readRecords(log, log.first);
    assert.deepEqual(
      kept.map(({ index }) => index),
      integerRange(log.first, 50),
    );
    if (log.first > 1) {
      const before = readRecords(log, log.first - 1);
      await assert.rejects(before, (error) => isCronosError(error, "OUT_OF_RANGE"));
    }
    await log.trim(logIndex(10));
    await appendRecords(log, 51, 52);
    assert.equal((await readRecords(log, 51)).length, 2);
    await log.close();
  });

  test(`${name}: trim() of everything keeps head, time and epoch`, async (context) => {
    const harness = await open(context);
    await appendRecords(harness.log(), 1, 20);
    await harness.log().trim(logIndex(21));
    await harness.reopen?.();
    const log = harness.log();
    assert.equal(log.head, 20);
    assert.equal(log.headTime, recordTimeFor(20));
    assert.equal(log.headEpoch, 3);
    await appendRecords(log, 21, 22);
    assert.deepEqual(await readBodies(log, 21), [21, 22].map(recordBodyFor));
    await log.close();
  });
}

function testFailure(name: string, open: OpenHarness): void {
  test(`${name}: a failed append fails later appends until recover()`, async (context) => {
    const harness = await open(context);
    const { breakAppends, heal } = harness;
    if (breakAppends === undefined || heal === undefined) return context.skip("cannot fail");
    const log = harness.log();
    await appendRecords(log, 1, 5);
    breakAppends();
    const failure = await appendUntilFailure(log, 6);
    const { head } = log;
    await assert.rejects(append(log, head + 1), (error) => error === failure);
    await assert.rejects(log.recover());
    assert.deepEqual(await readBodies(log, 1), integerRange(1, head).map(recordBodyFor));
    heal();
    await assert.rejects(append(log, head + 1), (error) => error === failure);
    await log.recover();
    await log.recover();
    await appendRecords(log, head + 1, head + 9);
    assert.deepEqual(await readBodies(log, 1), integerRange(1, head + 9).map(recordBodyFor));
    await harness.reopen?.();
    assert.deepEqual(
      await readBodies(harness.log(), 1),
      integerRange(1, head + 9).map(recordBodyFor),
    );
    await harness.log().close();
    return undefined;
  });

  test(`${name}: a failed append never comes back`, async (context) => {
    const harness = await open(context);
    const { breakAppends, heal, reopen } = harness;
    if (breakAppends === undefined || heal === undefined) return context.skip("cannot fail");
    const log = harness.log();
    await appendRecords(log, 1, 5);
    breakAppends();
    await appendUntilFailure(log, 6);
    const { head } = log;
    heal();
    await log.recover();
    assert.equal(log.head, head);
    await reopen?.();
    assert.equal(harness.log().head, head);
    await appendRecords(harness.log(), head + 1, head + 2);
    await harness.log().close();
    return undefined;
  });

  test(`${name}: recover() of a log that is not broken does nothing`, async (context) => {
    const log = (await open(context)).log();
    await appendRecords(log, 1, 2);
    await log.recover();
    await appendRecords(log, 3, 4);
    assert.equal((await readRecords(log, 1)).length, 4);
    await log.close();
  });
}

function testReopen(name: string, open: OpenHarness): void {
  test(`${name}: everything is there after close() and opening again`, async (context) => {
    const harness = await open(context);
    const { reopen } = harness;
    if (reopen === undefined) return context.skip("keeps nothing");
    let last = 0;
    for (const count of [0, 1, 40, 0, 7]) {
      await appendRecords(harness.log(), last + 1, last + count);
      last += count;
      await reopen();
      assert.equal(harness.log().head, last);
      assert.equal(harness.log().headTime, last === 0 ? 0 : recordTimeFor(last));
      assert.deepEqual(
        await readBodies(harness.log(), 1),
        integerRange(1, last).map(recordBodyFor),
      );
    }
    await harness.log().close();
    return undefined;
  });

  test(`${name}: every settled append is there after kill -9`, async (context) => {
    const harness = await open(context);
    const { kill } = harness;
    if (kill === undefined) return context.skip("keeps nothing");
    let last = 0;
    for (let round = 0; round < 5; round++) {
      await appendRecords(harness.log(), last + 1, last + 9);
      const settled = harness.log().head;
      const unsettled = harness.log().append(makeRecord(settled + 1, [recordBodyFor(settled + 1)]));
      unsettled.catch(() => undefined);
      await kill();
      const { head } = harness.log();
      assert.ok(head === settled || head === settled + 1, `head ${head}, settled ${settled}`);
      assert.deepEqual(
        await readBodies(harness.log(), 1),
        integerRange(1, head).map(recordBodyFor),
      );
      last = head;
    }
    await harness.log().close();
    return undefined;
  });
}

/** Builds a record whose chunks are the given strings. */
export function makeRecord(
  index: number,
  texts: readonly string[],
  more: { readonly time: number; readonly epoch: number } = {
    time: recordTimeFor(index),
    epoch: 3,
  },
): LogRecordToAppend {
  return {
    index: logIndex(index),
    time: more.time,
    epoch: epoch(more.epoch),
    chunks: texts.map((text) => Buffer.from(text)),
  };
}

/** The body that fill() gives record `index`. */
export function recordBodyFor(index: number): string {
  return `${index}:`.repeat(1 + ((index * 37) % 200));
}

/** The time that fill() gives record `index`. */
export function recordTimeFor(index: number): number {
  return 1_700_000_000_000 + index;
}

function append(log: Log, index: number): Promise<void> {
  return log.append(makeRecord(index, [recordBodyFor(index)]));
}

/** Appends until an append fails. Asserts that later ones get the same error, and returns it. */
async function appendUntilFailure(log: Log, from: number): Promise<unknown> {
  for (let next = from; next < from + 10_000; next += 3) {
    const indexes = [next, next + 1, next + 2];
    const outcomes = await Promise.allSettled(indexes.map((index) => append(log, index)));
    const failedAt = outcomes.findIndex(({ status }) => status === "rejected");
    if (failedAt < 0) continue;
    const failures = outcomes.slice(failedAt).map((outcome) => {
      assert.equal(outcome.status, "rejected", "an append behind a failed one succeeded");
      return outcome.reason as unknown;
    });
    assert.ok(isCronosError(failures[0]));
    assert.ok(failures.every((failure) => failure === failures[0]));
    assert.equal(log.head, next + failedAt - 1);
    return failures[0];
  }
  return assert.fail("appends do not fail");
}

/** Appends the records `from` to `to`, with as many in flight as the log allows. */
export async function appendRecords(log: Log, from: number, to: number): Promise<void> {
  for (let index = from; index <= to;) {
    const appends: Promise<void>[] = [];
    while (appends.length < log.inFlightMax && index <= to) {
      appends.push(log.append(makeRecord(index, [recordBodyFor(index)])));
      index++;
    }
    await Promise.all(appends);
  }
}

type ReadBack = Omit<LogRecord, "body"> & { readonly body: string };

/** Reads all records starting at `from`, with their bodies as text. */
export async function readRecords(log: Log, from: number): Promise<ReadBack[]> {
  const records: ReadBack[] = [];
  for await (const { index, time, epoch: recordEpoch, body } of log.read(logIndex(from))) {
    records.push({ index, time, epoch: recordEpoch, body: Buffer.from(body).toString() });
  }
  return records;
}

async function readBodies(log: Log, from: number): Promise<string[]> {
  return (await readRecords(log, from)).map(({ body }) => body);
}

/** Returns the integers from `from` to `to`, inclusive. */
export function integerRange(from: number, to: number): number[] {
  return Array.from({ length: Math.max(0, to - from + 1) }, (_, index) => from + index);
}
