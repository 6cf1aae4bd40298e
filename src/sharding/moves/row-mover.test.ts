import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { CronosError } from "../../base/errors.ts";
import { RowMover } from "./row-mover.ts";

/** A model of three rows on shard 0, which move to shard 1 one at a time. */
async function setUp(t: TestContext) {
  const all = await SimulatedShards.start(t, { count: 2, delayMsMax: 2 });
  const shardOf = (number: number) => all.engine(number).shardParts.shard;
  const rebuilt: string[] = [];
  const moverOf = (number: number) => {
    const shard = shardOf(number);
    return new RowMover<string, number>(
      { shard, links: all.shards(number).links },
      {
        name: "test rows",
        interrupted: () => new CronosError("UNAVAILABLE", "interrupted"),
        rowsOf: (prefix) => ({
          ranges: [[prefix, `${prefix}z`]],
          pieceRows: 1,
          has: (key) => key.startsWith(prefix),
          partsOf: (range) => [range],
        }),
        stateOf: () => number,
        lastWrite: () => shard.tipDurable(),
        rebuild: ({ rows }) => rebuilt.push(...rows.map(([key]) => key)),
      },
    );
  };
  const source = moverOf(0);
  const target = moverOf(1);
  const put = (key: string) => shardOf(0).run((tx) => tx.put(key, Buffer.from("v")));
  for (const key of ["~a", "~b", "~c"]) put(key);
  await all.until(shardOf(0).tipDurable());
  const copy = await all.until(target.begin(0, "~", async () => {}));
  const keys = () => Array.from(shardOf(1).tip.range("~", "~z"), ([key]) => key);
  return { all, source, target, copy, put, keys, rebuilt };
}

test("RowMover stores pieces in order, up to the source's last write", async (t) => {
  const { all, target, copy, put, keys, rebuilt } = await setUp(t);
  await all.until(Promise.all([1, 2].map(() => target.pull(copy, { isFinal: false }))));
  put("~0");
  assert.equal((await all.until(target.pull(copy, { isFinal: true }))).isLast, false);
  assert.equal((await all.until(target.pull(copy, { isFinal: true }))).isLast, true);
  assert.deepEqual(
    [keys(), rebuilt],
    [
      ["~0", "~a", "~b", "~c"],
      ["~a", "~b", "~0", "~c"],
    ],
  );
});

for (const side of ["source", "target"] as const) {
  test(`RowMover stores nothing of a copy that its ${side} has ended`, async (t) => {
    const world = await setUp(t);
    const { all, target, copy, keys } = world;
    const pulled = target.pull(copy, { isFinal: false });
    await Promise.resolve();
    world[side].end();
    await all.until(assert.rejects(pulled, { message: "interrupted" }));
    assert.deepEqual([keys(), target.copyFrom(0)], [[], undefined]);
  });
}
