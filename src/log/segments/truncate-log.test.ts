import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, logIndex } from "../../base/ids.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { SimulatedDisk } from "../../ports/simulated-disk.ts";
import { truncateLog, planLogTruncation } from "./truncate-log.ts";
import { logEndFilePath } from "./log-end.ts";
import { segmentName } from "./segment-format.ts";
import { openSegmentLog } from "./segment-log.ts";
import type { SegmentLog } from "./segment-log.ts";

const directory = "/log";
const random = new SeededRandom(1);

function openOn(disk: SimulatedDisk) {
  // This size fits two records in each segment.
  return openSegmentLog(
    directory,
    { disk, clock: new SimulatedClock(), random },
    {
      segmentBytes: 2500,
    },
  );
}

async function append(log: SegmentLog, count: number): Promise<void> {
  for (let left = count; left > 0; left--) {
    const chunks = [Buffer.alloc(1000, "x")];
    await log.append({ index: logIndex(log.head + 1), time: 1, epoch: epoch(1), chunks });
  }
}

const path = (firstIndex: number) => `${directory}/${segmentName(firstIndex)}`;
const remove =
  (...segments: number[]) =>
  async (disk: SimulatedDisk) => {
    for (const each of segments) await disk.remove(path(each));
  };
const flip = (segment: number, offset: number) => async (disk: SimulatedDisk) => {
  disk.flipBit(path(segment), offset, 1);
};

interface Case {
  readonly damage: (disk: SimulatedDisk) => Promise<void>;
  readonly applied: number;
  /** Each case damages a log of seven records in the segments 1, 3, 5 and 7. */
  readonly lost: string;
  readonly head: number;
}

const cases: Readonly<Record<string, Case>> = {
  nothing: { damage: async () => {}, applied: 3, lost: "nothing to do", head: 7 },
  "the newest segment": { damage: remove(7), applied: 3, lost: "7 to 7", head: 6 },
  "a segment in the middle": { damage: remove(5), applied: 3, lost: "5 to 7", head: 4 },
  "what the store has": { damage: remove(1), applied: 3, lost: "nothing to do", head: 7 },
  "an end that the store has": { damage: remove(5, 7), applied: 7, lost: "none", head: 7 },
  "less than the store has": { damage: remove(3, 5, 7), applied: 5, lost: "6 to 7", head: 5 },
  "all segments": { damage: remove(1, 3, 5, 7), applied: 5, lost: "6 to 7", head: 5 },
  "the file `end`": {
    damage: (disk) => disk.remove(logEndFilePath(directory)),
    applied: 3,
    lost: "8 to undefined",
    head: 7,
  },
  "a bit of record 6": { damage: flip(5, 1500), applied: 3, lost: "6 to 7", head: 5 },
  "a bit of record 6, which the store has": {
    damage: flip(5, 1500),
    applied: 6,
    lost: "nothing to do",
    head: 7,
  },
  "a bit of a header": { damage: flip(5, 20), applied: 3, lost: "5 to 7", head: 4 },
};

for (const [name, { damage, applied, lost, head }] of Object.entries(cases)) {
  test(`truncateLog() makes the log usable after the loss of ${name}`, async () => {
    const disk = new SimulatedDisk(new SeededRandom(1));
    const first = await openOn(disk);
    await append(first, 7);
    await first.close();
    await damage(disk);
    const cut = await planLogTruncation(disk, directory, applied);
    const said = cut?.lost === undefined ? "none" : `${cut.lost.first} to ${cut.lost.last}`;
    assert.equal(cut === undefined ? "nothing to do" : said, lost);
    if (cut !== undefined) await truncateLog(disk, { directory, cut, random });
    assert.equal(await planLogTruncation(disk, directory, applied), undefined);
    const log = await openOn(disk);
    assert.equal(log.head, head);
    await append(log, 3);
    const indexes: number[] = [];
    for await (const { index } of log.read(logIndex(applied + 1))) indexes.push(index);
    assert.deepEqual(indexes.slice(0, 1), [applied + 1]);
    assert.equal(indexes.at(-1), head + 3);
    await log.close();
  });
}
