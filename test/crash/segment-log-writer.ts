/**
 * The child process of segment-log-kill.test.ts. It appends records concurrently until it is
 * killed, and prints the index of each acknowledged record. A record's body repeats its index.
 */
import { epoch, logIndex } from "../../src/base/ids.ts";
import type { LogRecordToAppend } from "../../src/log/log.ts";
import type { FsyncMode } from "../../src/log/segments/segment-appender.ts";
import { openSegmentLog } from "../../src/log/segments/segment-log.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { RealDisk } from "../../src/ports/real-disk.ts";
import { RealRandom } from "../../src/ports/real-random.ts";

const components = { disk: new RealDisk(), clock: new RealClock(), random: new RealRandom() };

/** Opens the log under test. Segments are small, so that some kills hit a segment switch. */
export function openLogUnderTest(directory: string, fsyncMode: FsyncMode) {
  return openSegmentLog(directory, components, { fsyncMode, segmentBytes: 1024 * 1024 });
}

/** Returns the body of record `index`, which has up to 40 KB. */
export function bodyOf(index: number): Buffer {
  return Buffer.alloc(1 + ((index * 7919) % 40_000), `${index};`);
}

const [program, directory, fsyncMode] = process.argv.slice(1);
if (program === import.meta.filename && directory !== undefined && fsyncMode !== undefined) {
  const log = await openLogUnderTest(directory, fsyncMode as FsyncMode);
  let next = log.head + 1;
  const keepWriting = async () => {
    for (;;) {
      const index = next++;
      const record: LogRecordToAppend = {
        index: logIndex(index),
        time: index,
        epoch: epoch(1),
        chunks: [bodyOf(index)],
      };
      await log.append(record);
      process.stdout.write(`${index}\n`);
    }
  };
  await Promise.all(Array.from({ length: log.inFlightMax }, keepWriting));
}
