import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, hasCode, openTestShard, formatRows } from "../../../test/support/test-shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { RevocableTransaction } from "./revocable-transaction.ts";

test("RevocableTransaction forwards every call until end(), and none afterwards", async () => {
  const { shard } = await openTestShard();
  const hooks: string[] = [];
  const steps: readonly ((tx: Transaction) => unknown)[] = [
    (tx) => tx.put("a", bytes("1")),
    (tx) => tx.reserve("b", 1).write("2"),
    (tx) => tx.savepoint(() => tx.put("c", bytes("3"))),
    (tx) => tx.modify("d", () => tx.get("a")),
    (tx) => tx.atCommit((at) => at.put("e", bytes("5"))),
    (tx) => tx.delete("c"),
    (tx) => tx.put("x", bytes("9")),
    (tx) => tx.deleteRange("x", undefined),
    (tx) => hooks.push([...tx.range("a", "c")].map(([key]) => key).join("")),
    (tx) => tx.useReserve(),
    (tx) => tx.onApplied(() => hooks.push("applied")),
    (tx) => tx.onUndone(() => hooks.push("undone")),
    (tx) => tx.onDurable(() => hooks.push("durable")),
  ];
  let kept: RevocableTransaction | undefined;
  await shard.execute((tx) => {
    kept = new RevocableTransaction(tx);
    assert.equal(kept.now, tx.now);
    for (const step of steps) step(kept);
    kept.end();
  });
  assert.equal(formatRows(shard.durable), "a=1 b=2 d=1 e=5");
  assert.deepEqual(hooks, ["ab", "applied", "durable"]);
  await shard.execute(() => {
    for (const step of steps) assert.throws(() => kept && step(kept), hasCode("CLOSED"));
  });
});
