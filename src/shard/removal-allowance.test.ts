import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, hasCode, openTestShard } from "../../test/support/test-shard.ts";
import { clusterCapabilities } from "../base/capabilities.ts";
import { MemoryLog } from "../log/memory/memory-log.ts";
import { RemovalAllowance } from "./removal-allowance.ts";
import type { ShardOptions } from "./shard-options.ts";
import type { Shard } from "./shard.ts";
import type { Transaction } from "./transaction.ts";

const LIMIT = 16 * 1024;
const RECORD_BYTES = 8 * LIMIT;
const keyOf = (number: number) => String(number).padEnd(997, "k");

function open(options: Partial<ShardOptions> = {}) {
  const log = new MemoryLog(RECORD_BYTES);
  return openTestShard({ operationBytesMax: LIMIT, ...options }, { log });
}

/** Writes about `kilobytes` of deletions. */
function remove(tx: Transaction, kilobytes: number): void {
  for (let number = 0; number < kilobytes; number++) tx.delete(keyOf(number));
}

type Commit = (shard: Shard, write: (tx: Transaction) => void) => Promise<unknown>;

function inTransaction(stagedWritesMin: number): Commit {
  return async (shard, write) => {
    const tx = shard.begin({ bytesMax: 2 * LIMIT, stagedWritesMin });
    try {
      write(tx);
      await tx.commit();
    } finally {
      tx.rollback();
    }
  };
}

const commits: Record<string, Commit> = {
  "an operation": (shard, write) => shard.execute(write),
  "a transaction": inTransaction(Infinity),
  "a staged transaction": inTransaction(1),
};

for (const [name, commit] of Object.entries(commits)) {
  test(`RemovalAllowance lets ${name} fill a record with deletions and moves only`, async () => {
    const { shard } = await open();
    const isTooLarge = hasCode("TOO_LARGE");
    // The open batch may be as large as an operation.
    shard.run((tx) => tx.reserve("earlier", LIMIT - 100));
    await commit(shard, (tx) => remove(tx, 110));
    await assert.rejects(
      commit(shard, (tx) => remove(tx, 120)),
      isTooLarge,
    );
    await commit(shard, (tx) => {
      tx.exempt(4 * LIMIT);
      tx.reserve("moved", 4 * LIMIT);
    });
    const removeAndAdd = (tx: Transaction): void => {
      remove(tx, 50);
      tx.reserve("new", 1.5 * LIMIT);
    };
    await assert.rejects(commit(shard, removeAndAdd), isTooLarge);
  });

  test(`RemovalAllowance forgets the removals that ${name} has undone`, async () => {
    const { shard } = await open();
    const undone = (tx: Transaction): never => {
      remove(tx, 50);
      throw new RangeError("undone");
    };
    const write = (tx: Transaction): void => {
      assert.throws(() => tx.savepoint(() => undone(tx)), RangeError);
      tx.reserve("new", LIMIT);
    };
    await assert.rejects(commit(shard, write), hasCode("TOO_LARGE"));
  });
}

const obstacles: readonly (readonly [RegExp, Partial<ShardOptions>])[] = [
  [/node old runs an earlier release/, { capabilities: clusterCapabilities(() => "old") }],
  [/the memtables/, { nominalMemtableBytes: LIMIT / 2 }],
  [/the memory/, { pressure: { isHigh: false, isExhausted: false, wouldExhaust: () => true } }],
  ...[0, 8 * LIMIT].map((freeBytes) => {
    const measure = async () => ({ freeBytes, totalBytes: 1e6 });
    return [/the disk/, { disk: { reserveBytes: LIMIT, measure } }] as const;
  }),
];

test("RemovalAllowance keeps the usual limit beside an earlier release, and without room", async () => {
  for (const [message, options] of obstacles) {
    for (const commit of Object.values(commits)) {
      const { shard, log } = await open(options);
      const removed = commit(shard, (tx) => remove(tx, 100));
      await assert.rejects(removed, { code: "TOO_LARGE", message });
      assert.equal(log.head, 0);
      await commit(shard, (tx) => remove(tx, 15));
      await shard.close();
    }
  }
});

test("RemovalAllowance checks again at the commit, because an earlier release may have joined", async () => {
  const cluster: { old?: string } = {};
  const { shard } = await open({ capabilities: clusterCapabilities(() => cluster.old) });
  const tx = shard.begin();
  tx.put("a", bytes("1"));
  remove(tx, 100);
  cluster.old = "old";
  await assert.rejects(tx.commit(), hasCode("TOO_LARGE"));
  assert.equal(shard.tip.get("a"), undefined);
});

test("a transaction with countsRemovals has no allowance", async () => {
  const { shard } = await open();
  const tx = shard.begin({ countsRemovals: true });
  assert.throws(() => remove(tx, 17), hasCode("TOO_LARGE"));
  tx.rollback();
});

test("RemovalAllowance limits the number of writes, unless they were promised", () => {
  const allowance = new RemovalAllowance({ bytesMax: 100 });
  const size = { bytes: 20, bytesMax: 10, writes: 4_000_001 };
  allowance.exemptBytes = 10;
  assert.throws(() => allowance.check(size), /more than 4000000 writes/);
  allowance.isPromised = true;
  allowance.check(size);
});
