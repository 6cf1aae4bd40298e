import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { DelayedWriters } from "./delayed-writers.ts";

test("writers keep their order through several transactions and a wait for storage", async () => {
  const delays = ["transaction", "transaction", "storage"].map((kind) => {
    let end!: () => void;
    return { kind, ended: new Promise<void>((resolve) => (end = resolve)), end };
  });
  const delayOf = (kind: string) => () => (delays[0]?.kind === kind ? delays[0].ended : undefined);
  const writers = new DelayedWriters({
    transaction: delayOf("transaction"),
    storage: delayOf("storage"),
  });
  const order: number[] = [];
  for (const n of [1, 2, 3]) {
    void writers.wait("request")?.then(() => order.push(n));
    assert.equal(order.length, 0);
    delays.shift()?.end();
    await nextTurn();
  }
  assert.deepEqual([order, writers.wait("request")], [[1, 2, 3], undefined]);
});
