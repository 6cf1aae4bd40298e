import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { Readable } from "node:stream";
import { createBackup } from "./create-backup.ts";
import type { BackupEndPosition } from "./increment.ts";
import { endOfBackup, readBackup } from "./read-backup.ts";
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
  const increment = createBackup("data", parts, { index: 1, chain: 1 });
  await assert.rejects(increment, /previous backup has one shard/);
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
    assert.ok((await restoredCount(all, { keys, chain: [chunks] })) >= least);
  }
});

test("increments of busy shards restore any moment, with whole transactions", async (t) => {
  const settings = { logKeptBytes: 1e8 };
  const all = await SimulatedShards.start(t, { count: 3, delayMsMax: 2, settings });
  const keys = all.keys();
  const answeredAt: number[] = [];
  const state = { isOver: false };
  const work = async (shard: number): Promise<void> => {
    const client = all.connect(shard);
    while (!state.isOver) {
      await client.pipeline("MULTI", ...keys.map((key) => `INCR ${key}`), "EXEC");
      answeredAt.push(all.time.now());
    }
  };
  const working = Promise.all([0, 1, 2].map(work));
  const parts = { disk: all.asOneDisk(), clock: all.time };
  const chain: Buffer[][] = [];
  const ends: number[] = [];
  let since: BackupEndPosition | undefined;
  for (let count = 0; count < 3; count++) {
    await all.time.advance(40);
    const chunks: Buffer[] = [];
    for await (const chunk of lasting(all, await createBackup("data", parts, since))) {
      chunks.push(Buffer.from(chunk));
    }
    const summary = await readBackup({ name: "backup", chunks: Readable.from(chunks) });
    assert.equal(summary.isIncrement, count > 0);
    since = endOfBackup(summary);
    chain.push(chunks);
    ends.push(summary.until);
  }
  state.isOver = true;
  await all.until(working);
  const [first = 0, , last = 0] = ends;
  const counts = new Set<number>();
  for (const at of [first, first + 21, first + 42, last - 11, undefined]) {
    const count = await restoredCount(all, { keys, chain, at });
    const answered = answeredAt.filter((time) => time <= (at ?? last)).length;
    // Each client may have one transaction that is committed but not yet acknowledged.
    assert.ok(count >= answered && count <= answered + 3, `${count} for ${answered}`);
    counts.add(count);
  }
  assert.ok(counts.size >= 3);
  await assert.rejects(restoredCount(all, { keys, chain: chain.slice(1) }), /earlier backups/);
  const gap = chain.toSpliced(1, 1);
  await assert.rejects(restoredCount(all, { keys, chain: gap }), /\(shard 1\) continues after/);
});

/** Starts all shards from backups; resolves with the value that all keys must have. */
async function restoredCount(
  all: SimulatedShards,
  { keys, chain, at }: { keys: string[]; chain: Buffer[][]; at?: number | undefined },
): Promise<number> {
  for (const shard of keys.keys()) all.kill(shard);
  for (const shard of keys.keys()) all.storages[shard] = all.newStorage();
  const backups = chain.map((chunks) => ({ name: "backup", chunks: Readable.from(chunks) }));
  await restoreBackup(backups, { to: "data", at }, { disk: all.asOneDisk(), random: all.random });
  for (const shard of keys.keys()) await all.restart(shard);
  const counts = (await all.until(all.connect(1).call(["MGET", ...keys]))) as string[];
  assert.equal(new Set(counts).size, 1, String(counts));
  return Number(counts[0] ?? 0);
}

/** Time passes while waiting for the next block. */
async function* lasting<T>(all: SimulatedShards, items: AsyncIterator<T>): AsyncGenerator<T> {
  for (let next = await all.until(items.next(), 1); next.done !== true;) {
    yield next.value;
    next = await all.until(items.next(), 1);
  }
}
