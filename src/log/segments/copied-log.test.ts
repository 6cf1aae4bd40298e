/** Tests copying records to a new log while the source log is being written and trimmed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { hasCode } from "../../../test/support/test-shard.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedDisk } from "../../ports/simulated-disk.ts";
import { RecordStreamDecoder } from "../record-stream.ts";
import { LogCopyWriter } from "./copied-log.ts";
import { PinnedLogReader } from "./pinned-log-reader.ts";
import { PinnedSegments } from "./pinned-segments.ts";
import { openSegmentLog } from "./segment-log.ts";

const bodyBytesMax = 10_000;

test("PinnedLogReader reads what was trimmed meanwhile, and LogCopyWriter writes it", async () => {
  const random = new SeededRandom(1);
  const parts = { disk: new SimulatedDisk(random), clock: new RealClock(), random };
  const log = await openSegmentLog("log", parts, { segmentBytes: 2500 });
  const append = async (count: number) => {
    for (; count > 0; count--) {
      const chunks = [Buffer.alloc(1000, log.head)];
      const index = logIndex(log.head + 1);
      await log.append({ index, time: index, epoch: epoch(1), chunks });
    }
  };
  await append(5);
  const held = new PinnedSegments({ ...parts, directory: "log" });
  await held.poll();
  await log.trim(logIndex(5));
  await append(4);
  // Add a half-finished write after the end of the log.
  const file = await parts.disk.open((await log.stats()).segments.at(-1) ?? "", { mode: "write" });
  await file.write([Buffer.from("half")], (await file.size()) + 1024);
  const read = (after: number, untilTime = 100) => {
    return new PinnedLogReader(held, parts.clock, { after, target: 8, untilTime });
  };

  const records = read(3);
  let copy: LogCopyWriter | undefined;
  let stream: RecordStreamDecoder | undefined;
  await parts.disk.makeDirectory("copy");
  for await (const bytes of records.bytes()) {
    copy ??= await LogCopyWriter.begin({ ...parts, directory: "copy" }, records.before);
    stream ??= new RecordStreamDecoder(records.before, bodyBytesMax);
    for (const half of [bytes.subarray(0, 500), bytes.subarray(500)]) {
      for (const record of stream.add(half)) await copy.append(record);
    }
  }
  await copy?.finish();
  assert.deepEqual([records.before.index, records.position.index], [3, 9]);
  const copied = await openSegmentLog("copy", parts);
  assert.deepEqual([copied.first, copied.head, copied.tornTail], [4, 9, undefined]);
  for await (const { index, body } of copied.read(logIndex(4))) assert.equal(body[0], index - 1);
  await copied.close();

  // Only the requested records are read from a growing log.
  const fewer = read(8, 8);
  for await (const _ of fewer.bytes()) assert.fail("There is no such record");
  assert.deepEqual([fewer.before.index, fewer.position.index], [8, 8]);
  await held.close();

  const late = new PinnedSegments({ ...parts, directory: "log" });
  await late.poll();
  const missing = new PinnedLogReader(late, parts.clock, { after: 3, target: 8, untilTime: 100 });
  await assert.rejects(missing.bytes().next(), hasCode("CORRUPTION"));
  await late.close();
  await log.close();
});

test("PinnedLogReader begins in the middle of a long segment, and reports damage", async () => {
  const random = new SeededRandom(1);
  const clock = new RealClock();
  clock.after = (_ms, fire) => {
    setImmediate(fire);
    return { cancel: () => {} };
  };
  const parts = { disk: new SimulatedDisk(random), clock, random };
  const log = await openSegmentLog("log", parts);
  for (let index = 1; index <= 60; index++) {
    const chunks = [Buffer.alloc(20_000, index)];
    await log.append({ index: logIndex(index), time: index, epoch: epoch(1), chunks });
  }
  await log.close();
  const held = new PinnedSegments({ ...parts, directory: "log" });
  await held.poll();
  const read = async (after: number, target: number): Promise<number[]> => {
    const records = new PinnedLogReader(held, parts.clock, { after, target, untilTime: 100 });
    const first: number[] = [];
    for await (const bytes of records.bytes()) first.push(bytes[40] ?? 0);
    assert.deepEqual([records.before.index, records.before.time], [after, after]);
    return first;
  };
  // Earlier records are not read, so damage to them does not matter.
  parts.disk.flipBit((await log.stats()).segments[0] ?? "", 10_000, 0);
  assert.deepEqual(await read(57, 60), [58, 59, 60]);
  assert.deepEqual(await read(60, 60), []);
  // The damage is reported even when the log is not known to continue past it.
  await assert.rejects(read(0, 0), hasCode("CORRUPTION"));
  await held.close();
});

test("RecordStreamDecoder refuses a record that does not follow", async () => {
  const stream = new RecordStreamDecoder({ index: 0, chain: 0 }, bodyBytesMax);
  assert.throws(() => [...stream.add(Buffer.alloc(40, 1))], hasCode("CORRUPTION"));
});

test("PinnedSegments keeps few files open, and reports a segment that it could not keep", async (t) => {
  const random = new SeededRandom(1);
  const parts = { disk: new SimulatedDisk(random), clock: new RealClock(), random };
  const log = await openSegmentLog("log", parts, { segmentBytes: 2500 });
  for (let index = 1; index <= 30; index++) {
    const chunks = [Buffer.alloc(1000)];
    await log.append({ index: logIndex(index), time: index, epoch: epoch(1), chunks });
  }
  const late = new PinnedSegments({ ...parts, directory: "log", filesMax: 2 });
  await late.poll();
  const files = { open: 0, most: 0 };
  const open = parts.disk.open.bind(parts.disk);
  t.mock.method(parts.disk, "open", async (...args: Parameters<typeof open>) => {
    const file = await open(...args);
    const close = file.close.bind(file);
    files.most = Math.max(files.most, ++files.open);
    return Object.assign(file, { close: () => close().then(() => void files.open--) });
  });
  const readAll = async (held: PinnedSegments): Promise<number> => {
    const records = new PinnedLogReader(held, parts.clock, { after: 0, target: 0, untilTime: 99 });
    let count = 0;
    for await (const _ of records.bytes()) count++;
    return count;
  };
  const held = new PinnedSegments({ ...parts, directory: "log", filesMax: 2 });
  await held.poll();
  assert.equal(await readAll(held), 30);
  await held.close();
  assert.deepEqual(files, { open: 0, most: 2 });
  await log.trim(logIndex(20));
  await assert.rejects(readAll(late), hasCode("OUT_OF_RANGE"));
  await late.close();
  await log.close();
});
