/** Tests that the background scans of a cache pause among many deleted keys. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { DeletedRowMeter, MANY_DELETED } from "../../../test/support/deleted-rows.ts";
import { keysFixture } from "../../../test/support/keys-fixture.ts";
import { deleteKey } from "../../models/keys/generic.ts";
import { setString } from "../../models/keys/strings.ts";
import { EvictionSweep } from "./eviction-sweep.ts";
import { RowStorageMeter } from "./row-bytes.ts";

/** Leaves only the key "last", behind the deleted ones. */
async function withDeletedKeys(t: TestContext) {
  const deleted = new DeletedRowMeter(t);
  const db = await keysFixture();
  const names = Array.from({ length: MANY_DELETED }, (_, at) => `k${at}`);
  db.run((tx, keys) => {
    for (const key of [...names, "last"]) setString(tx, keys, { key, value: Buffer.from("v") });
  });
  db.run((tx, keys) => names.forEach((key) => deleteKey(tx, keys, key)));
  return { deleted, shard: db.shard, space: db.context().space };
}

function* repeat(step: () => void, isDone: () => boolean) {
  for (; !isDone(); yield undefined) step();
}

test("RowStorageMeter pauses among deleted keys, and counts the key behind them", async (t) => {
  const { deleted, shard, space } = await withDeletedKeys(t);
  const meter = new RowStorageMeter(shard, space);
  deleted.assertYields(
    "The meter",
    repeat(
      () => meter.step(),
      () => !meter.isDue,
    ),
  );
  const row = space.header("last");
  assert.equal(meter.bytes, row.length + (shard.tip.get(row)?.length ?? 0));
});

test("EvictionSweep pauses among deleted keys, and ends its round only after the last key", async (t) => {
  const { deleted, shard, space } = await withDeletedKeys(t);
  const sweep = new EvictionSweep(space);
  const seen: string[] = [];
  const step = () =>
    sweep.step(shard.tip, {
      keysPerEviction: 5,
      rank: ({ key }) => void seen.push(key),
      choose: () => true,
    });
  deleted.assertYields(
    "The sweep",
    repeat(step, () => sweep.emptyRounds > 0),
  );
  assert.deepEqual(seen, ["last"]);
});
