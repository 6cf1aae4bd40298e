import assert from "node:assert/strict";
import { test } from "node:test";
import { noFaults, SimulatedStream, untilSettled } from "../../../test/support/simulated-stream.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { openJetstreamLog } from "../../log/jetstream/jetstream-log.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { encodeBackup } from "./encode-backup.ts";
import { readLogExtent, clusterLogBackupBlocks } from "./node-log-blocks.ts";
import { readBackup } from "./read-backup.ts";

test("clusterLogBackupBlocks() can end at any record, including the one before the stream starts", async () => {
  const clock = new SimulatedClock();
  const random = new SeededRandom(1);
  const stream = new SimulatedStream().connect({ clock, random, faults: noFaults });
  const options = { stream, clock, random, epoch: epoch(1), begin: { index: 10, crc: 77 } };
  const writer = await untilSettled(clock, openJetstreamLog(options));
  const log = { stream, wholeFrom: 0, newest: 0, release: () => {} };
  const read = async (after: number, to: number) => {
    const extent = await untilSettled(clock, readLogExtent(log, clock, to));
    const chunks = encodeBackup(
      clusterLogBackupBlocks({ log, clock, extent }, { after, needed: after, to }),
    );
    const { bytes, last } = await untilSettled(clock, readBackup({ name: "x", chunks }));
    return { records: bytes / 100, index: last.index, chain: last.chain };
  };
  const begin = { records: 0, index: 10, chain: 77 };
  assert.deepEqual(await read(10, 10), begin);
  for (const index of [11, 12, 13, 14].map(logIndex)) {
    const record = { index, time: clock.now(), epoch: epoch(1), chunks: [Buffer.alloc(68)] };
    await untilSettled(clock, writer.append(record));
  }
  assert.deepEqual(await read(10, 10), begin);
  const middle = await read(10, 12);
  assert.deepEqual([middle.records, middle.index], [2, 12]);
  await untilSettled(clock, writer.trim(logIndex(13)));
  assert.deepEqual(await read(12, 12), { ...middle, records: 0 });
});
