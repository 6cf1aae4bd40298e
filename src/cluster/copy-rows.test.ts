import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestShard, formatRows } from "../../test/support/test-shard.ts";
import { CronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { SimulatedDisk } from "../ports/simulated-disk.ts";
import { FollowerLogApplier } from "../shard/follower.ts";
import { openReplica } from "../shard/replica.ts";
import { MemoryTreeStorage, openMemoryTree } from "../store/memory/memory-tree.ts";
import { createRowCopyProgressFile } from "./copy-progress-file.ts";
import { copyRows, throttleRequests } from "./copy-rows.ts";
import { encodeRowPage } from "./row-pages.ts";

test("copyRows() produces the current rows from pages read at different times", async () => {
  const random = new SeededRandom(3);
  const disk = new SimulatedDisk(random);
  await disk.makeDirectory("data");
  const file = createRowCopyProgressFile(disk, "data");
  const base = openMemoryTree(new MemoryTreeStorage());
  const { shard, log, clock } = await openTestShard({ base, memtableBytesMax: 300_000 });
  const write = async (): Promise<void> => {
    await shard.execute((tx) => {
      for (let row = 0; row < 20; row++) {
        tx.put(`k${random.below(600)}`, Buffer.from("x".repeat(random.below(60_000))));
      }
      const start = random.below(600);
      tx.deleteRange(`k${start}`, `k${start}9`);
    });
  };
  // Retain the log that other nodes need, as a leader does.
  shard.holdLog(() => logIndex(1));
  for (let round = 0; round < 60; round++) await write();

  const copy = openMemoryTree(new MemoryTreeStorage());
  // Start with stale rows that the source no longer has.
  await copy.write([{ kind: "put", key: "k", value: Buffer.from("old") }], logIndex(0));
  let asked = 0;
  const options = {
    base: copy,
    file,
    newestIndex: () => shard.durableIndex,
    ask: async (question: Buffer): Promise<Buffer> => {
      // The source keeps writing, and is unavailable from time to time.
      await write();
      if (++asked % 25 === 0) throw new CronosError("UNAVAILABLE", "Node is gone");
      return encodeRowPage(base, question);
    },
  };
  let failures = 0;
  let place = await copyRows(options).catch(() => undefined);
  for (; place === undefined; failures++) place = await copyRows(options).catch(() => undefined);
  assert.ok(failures > 0 && failures < 5, `goes on after each of ${failures} failures`);

  const follower = new FollowerLogApplier({ replica: openReplica(copy, 300_000), clock });
  for await (const record of log.read(logIndex(follower.index + 1))) {
    await follower.backpressure();
    follower.apply(record);
  }
  assert.ok(follower.index >= place.wholeFrom);
  assert.equal(formatRows(follower.view), formatRows(shard.durable));
  await file.remove();
  await file.remove();
  assert.equal(await file.read(), undefined);
  await follower.close();
  await shard.close();
});

test("throttleRequests() pauses for as long as each request took", async () => {
  const clock = new SimulatedClock();
  const asked: number[] = [];
  const ask = throttleRequests(clock, async (question) => {
    asked.push(clock.monotonic());
    await new Promise<void>((resolve) => void clock.after(30, resolve));
    return question;
  });
  const asking = (async () => {
    for (let page = 0; page < 3; page++) await ask(Buffer.from("page"));
  })();
  await clock.advance(1_000);
  await asking;
  assert.deepEqual(asked, [0, 60, 120]);
});
