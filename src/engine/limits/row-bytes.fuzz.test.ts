import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { openTestShard } from "../../../test/support/test-shard.ts";
import { Keyspace } from "../../models/keys/rows.ts";
import { ZMapKeyspace } from "../../models/zmap/rows.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { RowStorageMeter } from "./row-bytes.ts";
import { computeStorageUsageDeltas } from "./row-changes.ts";
import { QuotaOwnerCache } from "./row-owners.ts";

const ROWS = 900;
/** The last entry belongs to another namespace. */
const heads = [new Keyspace(0).headers, new Keyspace(0).fields, new ZMapKeyspace(0).start];
const allHeads = [...heads, new ZMapKeyspace(7).start];

const write = fc.record({
  kind: fc.constantFrom("put", "delete", "deleteRange"),
  head: fc.constantFrom(...allHeads),
  // Writes a few rows many times, also within one operation.
  at: fc.oneof(fc.nat(ROWS), fc.integer({ min: 95, max: 105 })),
  size: fc.oneof(fc.nat(20), fc.nat(ROWS)),
});
const action = fc.oneof(
  { weight: 4, arbitrary: fc.array(write, { minLength: 1, maxLength: 5 }) },
  fc.constantFrom("step", "again"),
);

function keyAt(head: string, at: number): string {
  return head + String(at).padStart(4, "0");
}

function apply(tx: Transaction, { kind, head, at, size }: Write): void {
  if (kind === "put") tx.put(keyAt(head, at), Buffer.alloc(size));
  else if (kind === "delete") tx.delete(keyAt(head, at));
  else tx.deleteRange(keyAt(head, at), keyAt(head, at + size + 1));
}

type Write = typeof write extends fc.Arbitrary<infer Value> ? Value : never;

test("RowStorageMeter is exact after each measurement, despite concurrent writes", async () => {
  const property = fc.asyncProperty(fc.array(action, { maxLength: 25 }), async (actions) => {
    const { shard } = await openTestShard();
    await shard.execute((tx) => {
      for (const head of heads) {
        for (let at = 0; at < ROWS; at++) apply(tx, { kind: "put", head, at, size: 3 });
      }
    });
    const rows = new RowStorageMeter(shard, "global");
    const namespaces = { pathOf: (id: number) => (id === 0 ? "global" : "other") };
    const owners = new QuotaOwnerCache({ shard, namespaces }, (path) =>
      path === "other" ? [] : [rows],
    );
    shard.guard = (operation) => {
      for (const [owner, change] of computeStorageUsageDeltas(operation, shard.tip, owners))
        owner.add(change);
    };
    const check = (): void => {
      const all = heads.flatMap((head) => [...shard.tip.range(head, `${head}:`)]);
      const bytes = all.reduce((sum, [key, value]) => sum + key.length + value.length, 0);
      assert.equal(rows.bytes, bytes);
    };
    rows.step();
    for (const each of actions) {
      if (each === "again") rows.measureAgain();
      else if (each !== "step") shard.run((tx) => each.forEach((one) => apply(tx, one)));
      else if (rows.isDue) rows.step();
      if (!rows.isDue) check();
    }
    while (rows.isDue) rows.step();
    check();
    await shard.close();
  });
  await fc.assert(property, { numRuns: 25 });
});
