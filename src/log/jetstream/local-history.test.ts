import assert from "node:assert/strict";
import { test } from "node:test";
import { noFaults, SimulatedStream, untilSettled } from "../../../test/support/simulated-stream.ts";
import { must } from "../../base/assert.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { openJetstreamLog } from "./jetstream-log.ts";
import { isDivergedHistoryError, streamHasRecord } from "./local-history.ts";
import type { LocalRecordHistory, RecordIdentity } from "./local-history.ts";

/** A stream with three records, which then loses the third. */
async function afterLoss() {
  const servers = new SimulatedStream();
  const clock = new SimulatedClock();
  const random = new SeededRandom(1);
  const stream = servers.connect({ clock, random, faults: noFaults });
  const marks: RecordIdentity[] = [];
  const write = async (texts: readonly string[], newest?: RecordIdentity): Promise<void> => {
    const history: LocalRecordHistory = {
      newest,
      add: (mark) => marks.push(mark),
      save: async () => {},
    };
    const log = await openJetstreamLog({ stream, clock, random, epoch: epoch(1), history });
    for (const text of texts) {
      const chunks = [Buffer.from(text)];
      await log.append({ index: logIndex(log.head + 1), time: 1, epoch: epoch(1), chunks });
    }
  };
  await untilSettled(clock, write(["a", "b", "c"]));
  servers.loseAfter(servers.lastSequence - 1);
  return {
    kept: must(marks[1]),
    lost: must(marks[2]),
    has: (mark: RecordIdentity) => untilSettled(clock, streamHasRecord(stream, clock, mark)),
    write: (...given: Parameters<typeof write>) => untilSettled(clock, write(...given)),
  };
}

for (const later of [[], ["x"], ["x", "y"]]) {
  test(`a lost record is detected after ${later.length} other records`, async () => {
    const { kept, lost, has, write } = await afterLoss();
    assert.deepEqual([await has(kept), await has(lost)], [true, false]);
    await write(later, kept);
    assert.deepEqual([await has(kept), await has(lost)], [true, false]);
    await assert.rejects(write(["z"], lost), isDivergedHistoryError);
  });
}
