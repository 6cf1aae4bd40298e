/** A miss of the index lets callers remove a namespace's data, so it must find every id that exists. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { bytes, openTestShard, text } from "../../test/support/test-shard.ts";
import { CronosError } from "../base/errors.ts";
import { UPDATED_ROWS_MAX } from "./row-id-index.ts";
import type { IdTable } from "./row-id-index.ts";

const table: IdTable = { prefix: "t:", idsOf: (row) => [Number(text(row))] };
const ids = [1, 2, 3, 4];

const row = fc.tuple(fc.constantFrom("t:a", "t:b", "t:c", "t:d"), fc.constantFrom(0, ...ids));
const step = fc.record({
  rows: fc.array(row, { maxLength: 3 }),
  kind: fc.constantFrom("small", "small", "small", "large", "range", "reload", "complete"),
});
const steps = fc.array(step, { maxLength: 6 });

test("RowIdIndex finds every id after writes, reloads and a rollback", async () => {
  const property = fc.asyncProperty(steps, steps, async (durable, lost) => {
    const { shard, log } = await openTestShard();
    const index = shard.idIndexes.of(table);
    const load = index.load.bind(index);
    await load();
    index.load = async () => {};
    const apply = ({ rows, kind }: (typeof lost)[number]): void => {
      shard.run((tx) => {
        for (const [key, id] of rows)
          if (id === 0) tx.delete(key);
          else tx.put(key, bytes(`${id}`));
        if (kind === "large") for (let n = 0; n <= UPDATED_ROWS_MAX; n++) tx.delete(`t:z${n}`);
      });
      if (kind === "reload" || kind === "complete") index.reload();
      if (kind === "complete") index.keyOf(0);
    };
    durable.forEach(apply);
    await shard.tipDurable();
    log.failNext(new CronosError("IO", "Disk broke"));
    for (const it of lost) {
      if (it.kind === "range") shard.run((tx) => tx.deleteRange("t:a", "t:c"));
      apply(it);
    }
    // These writes make the loss too large for an update of single rows.
    for (const half of ["x", "y"])
      shard.run((tx) => {
        for (let n = 0; n <= UPDATED_ROWS_MAX / 2; n++) tx.delete(`t:${half}${n}`);
      });
    await assert.rejects(shard.tipDurable());
    for (const [, value] of Array.from(shard.tip.range("t:", "t;"))) {
      const key = index.keyOf(Number(text(value)));
      assert.equal(key && text(shard.tip.get(key)), text(value));
    }
    await shard.close();
  });
  await fc.assert(property, { numRuns: 60 });
});
