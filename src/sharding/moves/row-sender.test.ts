import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { DeletedRowMeter, MANY_DELETED } from "../../../test/support/deleted-rows.ts";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { seeds } from "../../../test/support/torture.ts";
import { encodeKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { selectMovingTopicRows } from "../topics/moves/moving-topic.ts";
import { selectMovingOrderedMapRows } from "./map-mover.ts";
import { applyCopiedRowBatch, RowSender } from "./row-sender.ts";

async function openShard(t: TestContext): Promise<Shard> {
  const { engine } = await memoryEngine(new SimulatedClock());
  t.after(() => engine.close());
  return engine.shardParts.shard;
}

function rowsIn(shard: Shard, [start, end]: readonly [Key, Key]): [Key, string][] {
  return Array.from(shard.tip.range(start, end), ([key, value]) => [key, String(value)]);
}

const models = {
  map: { moving: selectMovingOrderedMapRows((id) => id === 7), kinds: ["Z"], all: ["Z", "["] },
  topic: {
    moving: selectMovingTopicRows({ topicId: 7 }),
    kinds: ["E\x03", "E\x0d"],
    all: ["E\x03", "E\x0e"],
  },
} as const;

for (const [name, { moving, kinds, all }] of Object.entries(models)) {
  test(`the pieces of RowSender add up to a ${name} that is changed meanwhile`, async (t) => {
    const source = await openShard(t);
    const target = await openShard(t);
    for (const seed of seeds(20)) {
      const random = new SeededRandom(seed);
      const change = (tx: Transaction): void => {
        const prefix = `${kinds[random.below(kinds.length)]}${encodeKeyU32(6 + random.below(3))}`;
        const key = prefix + (10 + random.below(40));
        const kind = random.below(10);
        if (kind === 0) tx.deleteRange(key, `${key.slice(0, -1)}a`);
        else if (kind === 1) tx.delete(key);
        else tx.put(key, Buffer.from(String(random.below(1e9))));
      };
      const changes = (count: number) =>
        source.execute((tx) => {
          for (let n = 0; n < count; n++) change(tx);
        });
      await target.execute((tx) => tx.deleteRange(all[0], all[1]));
      await changes(200);
      const pieceRows = 1 + random.below(5);
      const sender = new RowSender(source, { ...moving, pieceRows });
      for (let pieces = 0, isLast = false; !isLast; pieces++) {
        // The log is sometimes read later than the rows.
        const earlier = source.durableIndex;
        if (pieces < 30) await changes(random.below(40));
        const piece = await sender.next(random.below(2) === 0 ? earlier : source.durableIndex);
        assert.ok(piece.rows.length <= 2 * pieceRows && piece.deleted.length <= pieceRows);
        await target.execute((tx) => applyCopiedRowBatch(tx, piece));
        isLast = pieces >= 30 && piece.isLast;
      }
      sender.close();
      const expected = rowsIn(source, all).filter(([key]) => key.slice(-6, -2) === encodeKeyU32(7));
      assert.deepEqual(rowsIn(target, all), expected, `Seed ${seed}`);
    }
  });
}

test("RowSender sends a row once for many changes, and reports faster writers", async (t) => {
  const shard = await openShard(t);
  const sender = new RowSender(shard, models.map.moving);
  t.after(() => sender.close());
  assert.equal((await sender.next(shard.durableIndex)).isLast, true);
  const write = async (bytes: number) => {
    for (let n = 0; n < 30; n++) {
      await shard.execute((tx) => tx.put(`Z${encodeKeyU32(7)}k`, Buffer.alloc(bytes, n)));
    }
    const { rows, isOutrun } = await sender.next(shard.durableIndex);
    return [rows.map(([, value]) => value?.[0]), isOutrun];
  };
  assert.deepEqual(await write(10), [[29], false]);
  assert.deepEqual(await write(100_000), [[29], true]);
});

test("RowSender ends a piece among many deleted rows, and sends the rows behind them", async (t) => {
  const deleted = new DeletedRowMeter(t);
  const shard = await openShard(t);
  const keys = Array.from({ length: MANY_DELETED }, (_, at) => `Z${encodeKeyU32(7)}k${at}`);
  const last = `Z${encodeKeyU32(7)}last`;
  await shard.execute((tx) => [...keys, last].forEach((key) => tx.put(key, Buffer.from("v"))));
  await shard.execute((tx) => keys.forEach((key) => tx.delete(key)));
  const sender = new RowSender(shard, models.map.moving);
  t.after(() => sender.close());
  const sent: Key[] = [];
  await deleted.assertPauses("The copy", async () => {
    for (let isLast = false; !isLast;) {
      const piece = await sender.next(shard.durableIndex);
      sent.push(...piece.rows.map(([key]) => key));
      ({ isLast } = piece);
    }
  });
  assert.deepEqual(sent, [last]);
});
