import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { Readable } from "node:stream";
import { createBackup } from "./create-backup.ts";
import { restoreBackup } from "./restore-backup.ts";

test("a backup of busy shards has each transaction whole or not at all", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3, delayMsMax: 2 });
  const keys = all.keys();
  const state = { isOver: false, acknowledged: 0 };
  const work = async (shard: number): Promise<void> => {
    const client = all.connect(shard);
    while (!state.isOver) {
      await client.pipeline("MULTI", ...keys.map((key) => `INCR ${key}`), "EXEC");
      state.acknowledged++;
    }
  };
  const working = Promise.all([0, 1, 2].map(work));
  const backups: { readonly least: number; readonly chunks: Buffer[] }[] = [];
  const parts = { disk: all.asOneDisk(), clock: all.time };
  await assert.rejects(createBackup("data", parts, { index: 1, chain: 1 }), /only full backups/);
  for (let count = 0; count < 6; count++) {
    await all.time.advance(7);
    const backup = { least: state.acknowledged, chunks: [] as Buffer[] };
    for await (const chunk of lasting(all, await createBackup("data", parts))) {
      backup.chunks.push(Buffer.from(chunk));
      await all.time.advance(2);
    }
    backups.push(backup);
  }
  state.isOver = true;
  await all.until(working);
  for (const { least, chunks } of backups) {
    for (const shard of keys.keys()) all.kill(shard);
    for (const shard of keys.keys()) all.storages[shard] = all.newStorage();
    const restoring = { disk: all.asOneDisk(), random: all.random };
    await restoreBackup(
      [{ name: "backup", chunks: Readable.from(chunks) }],
      { to: "data" },
      restoring,
    );
    for (const shard of keys.keys()) await all.restart(shard);
    const counts = (await all.until(all.connect(1).call(["MGET", ...keys]))) as string[];
    assert.equal(new Set(counts).size, 1, String(counts));
    assert.ok(Number(counts[0] ?? 0) >= least);
  }
});

/** Time passes while the next is waited for. */
async function* lasting<T>(all: SimulatedShards, items: AsyncIterator<T>): AsyncGenerator<T> {
  for (let next = await all.until(items.next(), 1); next.done !== true;) {
    yield next.value;
    next = await all.until(items.next(), 1);
  }
}
