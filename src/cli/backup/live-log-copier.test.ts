import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { hasCode } from "../../../test/support/test-shard.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { openSegmentLog } from "../../log/segments/segment-log.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { RealRandom } from "../../ports/real-random.ts";
import { LiveLogCopier } from "./live-log-copier.ts";

const parts = { disk: new RealDisk(), clock: new RealClock(), random: new RealRandom() };

test("LiveLogCopier copies segments trimmed during the backup, and omits a partly written record", async (t) => {
  const parent = await mkdtemp(join(tmpdir(), "cronosdb-followed-"));
  t.after(() => rm(parent, { recursive: true }));
  const directory = `${parent}/log`;
  const to = `${parent}/copy`;
  await mkdir(to);
  const log = await openSegmentLog(directory, parts, { segmentBytes: 2500 });
  const append = async (count: number) => {
    for (; count > 0; count--) {
      const chunks = [Buffer.alloc(1000, "x")];
      await log.append({ index: logIndex(log.head + 1), time: 1, epoch: epoch(1), chunks });
    }
  };
  await append(5);
  const followed = new LiveLogCopier({ ...parts, directory });
  await followed.follow();
  await log.trim(logIndex(5));
  assert.equal(log.first, 5);
  await append(4);
  // Simulate a write in progress: its second sector is on disk, but its first is not.
  const { bytes, segments } = await log.stats();
  const file = await parts.disk.open(segments.at(-1) ?? "", { mode: "write" });
  const end = await file.size();
  assert.ok(bytes > 0);
  await file.write([Buffer.from("half")], end + 1024);
  assert.equal(await followed.copy(to, 0), 9);
  await followed.close();
  await log.close();

  const copy = await openSegmentLog(to, parts);
  assert.equal(copy.tornTail, undefined);
  const indexes: number[] = [];
  for await (const { index } of copy.read(logIndex(1))) indexes.push(index);
  assert.deepEqual(indexes, [1, 2, 3, 4, 5, 6, 7, 8, 9]);
  await copy.close();

  const late = new LiveLogCopier({ ...parts, directory });
  await late.follow();
  await assert.rejects(late.copy(to, 3), hasCode("CORRUPTION"));
  await late.close();
});
