import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestShard } from "../../../test/support/test-shard.ts";
import { CronosError } from "../../base/errors.ts";
import { ZMapKeyspace } from "../../models/zmap/rows.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { computeStorageUsageDeltas } from "./row-changes.ts";
import { QuotaOwnerCache } from "./row-owners.ts";

const space = new ZMapKeyspace(0);

async function setUp() {
  const { shard } = await openTestShard();
  const owners = new QuotaOwnerCache({ shard, namespaces: { pathOf: () => "global" } }, () => [
    "own",
  ]);
  const changeOf = (write: (tx: Transaction) => void, before: ReadView = shard.tip) => {
    let told: readonly unknown[] = [];
    shard.guard = (operation) => {
      const change = computeStorageUsageDeltas(operation, before, owners).get("own");
      told = [change?.bytes, change?.adds, change?.isIncomplete];
    };
    shard.run(write);
    return told;
  };
  return { shard, changeOf };
}

test("computeStorageUsageDeltas() reads a bounded part of a deleted range and marks it incomplete", async () => {
  const { shard, changeOf } = await setUp();
  const fill = (tx: Transaction): void => {
    for (let n = 1_000; n < 4_000; n++) tx.put(space.row(String(n)), Buffer.alloc(1));
  };
  assert.deepEqual(changeOf(fill), [30_000, true, false]);
  const few = changeOf((tx) => tx.deleteRange(space.row("1000"), space.row("1010")));
  assert.deepEqual(few, [-100, false, false]);
  const all = changeOf((tx) => tx.deleteRange(space.start, space.end));
  assert.deepEqual(all, [-10_010, false, true]);
  await shard.close();
});

test("computeStorageUsageDeltas() lets a damaged row be deleted", async () => {
  const { shard, changeOf } = await setUp();
  const fail = (): never => {
    throw new CronosError("CORRUPTION", "A row is damaged");
  };
  const remove = (tx: Transaction): void => {
    tx.delete(space.row("a"));
    tx.deleteRange(space.start, space.end);
  };
  assert.deepEqual(changeOf(remove, { get: fail, range: fail }), [0, false, true]);
  await shard.close();
});
