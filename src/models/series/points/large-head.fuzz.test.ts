/**
 * Compares point storage with a simple map while the sealing of a large series is interrupted. The
 * sizes are on both sides of the limits at which a head is read differently.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { pointsOf, seriesBatch } from "../../../../test/support/series-batch.ts";
import type { TestPoint } from "../../../../test/support/series-batch.ts";
import { nextTick, openTestShard } from "../../../../test/support/test-shard.ts";
import { reportSeedOnFailure, seeds } from "../../../../test/support/torture.ts";
import { CronosError, isCronosError } from "../../../base/errors.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { REPLACEMENT_MARKER_ID } from "../lines/replacement-marker.ts";
import { HEAD_ROWS_PER_STEP } from "./head-buffer.ts";
import { HeadBufferSealer } from "./sealer.ts";
import { SeriesStorage } from "./storage.ts";

const place = { policyId: 1, measurementId: 1, seriesId: 1 };
const fieldIds = [0, 1, 2, 3];
const TIMES_MAX = 7000;
const smallSizes = [1, 2, 32, 33, 1024, 1025, 4097];
const shardOptions = { memtableBytesMax: 2 ** 26 };
const interruptions = ["restart", "lost write", "delete", "drop window", "drop series"] as const;

function onError(error: unknown): void {
  const codes = ["CLOSED", "IO", "READ_ONLY", "UNAVAILABLE"] as const;
  assert.ok(
    codes.some((code) => isCronosError(error, code)),
    String(error),
  );
}

async function openWorld(t: TestContext, random: SeededRandom) {
  let parts = await openTestShard(shardOptions);
  let storage = new SeriesStorage({ ...parts, onError });
  t.after(() => storage.close().then(() => parts.shard.close()));
  const model = new Map<number, TestPoint["fields"]>();
  let written = 0;

  const write = async (rows: number): Promise<void> => {
    const times = [3, 1500, TIMES_MAX][random.below(3)] as number;
    const step = [1, times - 1, 7919][random.below(3)] as number;
    const start = random.below(TIMES_MAX - times + 1);
    const points = Array.from({ length: rows }, (_, row): TestPoint => {
      const time = start + ((row * step) % times);
      const id = random.below(3);
      const value = [++written, `${written}`, 2n ** 60n + BigInt(written)][id] ?? assert.fail();
      const own = { [id]: value, ...(random.below(4) === 0 && { 3: written }) };
      const replaces = random.below(7) === 0;
      model.set(time, { ...(!replaces && model.get(time)), ...own });
      const fields = { ...own, ...(replaces && { [REPLACEMENT_MARKER_ID]: true }) };
      return { seriesId: 1, time: BigInt(time), fields };
    });
    await parts.shard.execute((tx) => storage.write(tx, seriesBatch(points)));
  };

  /** `meanwhile` runs after the first step of the scan, and must not change its result. */
  const check = async (meanwhile?: () => Promise<void>): Promise<void> => {
    const isWhole = meanwhile !== undefined || random.below(2) === 0;
    const from = isWhole ? 0 : random.below(TIMES_MAX);
    const to = isWhole ? TIMES_MAX : from + random.below(TIMES_MAX);
    const order = { descending: random.below(2) === 0, takesFew: random.below(2) === 0 };
    const expected = [...model]
      .filter(([time]) => time >= from && time <= to)
      .sort(([a], [b]) => a - b)
      .map(([time, fields]) => ({ time: BigInt(time), fields }));
    const view = storage.view();
    const range = { from: BigInt(from), to: BigInt(to), ...order, mayPause: true };
    const batches = [];
    for (const batch of view.scan(place, fieldIds, range)) {
      if (batches.push(batch) === 1) await meanwhile?.();
    }
    if (order.descending) batches.reverse();
    assert.deepEqual(pointsOf(batches, fieldIds), expected);
    view.release();
  };

  const interrupt = async (kind: (typeof interruptions)[number]): Promise<void> => {
    const { shard, log, clock } = parts;
    if (kind === "restart") {
      await shard.close();
      await storage.close();
      parts = await openTestShard(shardOptions, parts);
      storage = new SeriesStorage({ ...parts, onError });
    } else if (kind === "lost write") {
      log.failNext(new CronosError("IO", "Simulated failure"));
      const lost = seriesBatch([{ seriesId: 1, time: 1n, fields: { 0: -1 } }]);
      await assert.rejects(shard.execute((tx) => storage.write(tx, lost)));
      await clock.advance(1000);
      await nextTick();
    } else if (kind === "delete") {
      const from = random.below(TIMES_MAX);
      const range = { from: BigInt(from), to: BigInt(TIMES_MAX) };
      await storage.deletePoints({ policyId: 1, seriesIds: [1], ...range });
      for (const time of model.keys()) if (time >= from) model.delete(time);
    } else {
      const scope = kind === "drop window" ? { startHour: 0 } : { seriesIds: Uint32Array.of(1) };
      await shard.execute((tx) => storage.drop(tx, { policyIds: [1], ...scope }));
      // The points of a dropped series may remain visible until the next seal.
      if (kind === "drop series") await storage.seal();
      model.clear();
    }
  };
  return { write, check, interrupt, seal: () => storage.seal() };
}

/** Resolves after that many operations of sealing. */
function afterSealingOperations(t: TestContext, count: number): Promise<void> {
  const { seal } = HeadBufferSealer.prototype;
  return new Promise((resolve) => {
    function countAndSeal(this: HeadBufferSealer, tx: Transaction, newestMin?: number): boolean {
      if (--count === 0) resolve();
      return seal.call(this, tx, newestMin);
    }
    t.mock.method(HeadBufferSealer.prototype, "seal", countAndSeal);
  });
}

for (const seed of seeds(1, 20)) {
  for (const [number, kind] of interruptions.entries()) {
    test(`sealing a large series survives "${kind}" (seed ${seed})`, (t) =>
      reportSeedOnFailure(seed, async () => {
        const random = new SeededRandom(seed * interruptions.length + number);
        const { write, check, interrupt, seal } = await openWorld(t, random);
        const writeSome = () => write(smallSizes[random.below(smallSizes.length)] as number);
        await writeSome();
        await check();
        await seal();
        await write(HEAD_ROWS_PER_STEP / 2);
        await write(HEAD_ROWS_PER_STEP / 2 + random.below(2));
        await check(writeSome);
        const reached = afterSealingOperations(t, 1 + random.below(6));
        const sealing = seal().catch(onError);
        await Promise.race([reached, sealing]);
        await interrupt(kind);
        await check();
        await writeSome();
        await check(seal);
        await sealing;
        await check();
      }));
  }
}
