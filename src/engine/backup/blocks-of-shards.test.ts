import assert from "node:assert/strict";
import { test } from "node:test";
import { positionOfNewLog } from "../../log/segments/open-segments.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedDisk } from "../../ports/simulated-disk.ts";
import type { BackupBlock } from "./backup-blocks.ts";
import { shardedBackupBlocks } from "./blocks-of-shards.ts";
import type { ShardLogSource } from "./blocks-of-shards.ts";
import type { BackupEndPosition } from "./increment.ts";

async function* emptyLog(): AsyncGenerator<BackupBlock, void> {
  yield { kind: "log", before: positionOfNewLog, needed: 0 };
  yield { kind: "end", last: positionOfNewLog, time: 0 };
}

/** Backs up shards 0 and 1, and checks that both logs are released afterwards. */
async function shown(how: {
  since?: BackupEndPosition;
  later?: readonly number[];
  first?: number;
}): Promise<string> {
  const { since, later = [1], first = 1 } = how;
  const held = new Set<number>();
  const logs: ShardLogSource<number> = {
    async hold(shard) {
      held.add(shard);
      return shard;
    },
    release: (shard) => void held.delete(shard),
    cut: async (all) => all.map(() => async () => ({ first, blocks: emptyLog() })),
    further: async () => later,
  };
  const disk = new SimulatedDisk(new SeededRandom(1));
  const words: unknown[] = [];
  try {
    for await (const block of shardedBackupBlocks(
      { dataDir: "d", further: [1], since },
      logs,
      disk,
    )) {
      words.push(block.kind === "shard" ? block.shard : block.kind);
    }
  } finally {
    assert.equal(held.size, 0);
  }
  return String(words);
}

const start = { index: 0, chain: positionOfNewLog.chain };
const since = { ...start, further: [{ ...start, shard: 1 }] };

test("shardedBackupBlocks() yields stores before logs, and no stores in an incremental backup", async () => {
  assert.equal(await shown({}), "1,0,1,log,shard end,0,log,end");
  assert.equal(await shown({ since }), "1,log,shard end,0,log,end");
});

test("shardedBackupBlocks() reports which shard does not match the previous backup", async () => {
  const cases = [
    [{ later: [1, 2] }, /Shards were added or removed meanwhile/],
    [{ since: start }, /has the shards 0, 1, but the previous backup has one shard: make a full/],
    [{ since: { ...start, further: [{ ...start, shard: 2 }] } }, /backup has the shards 0, 2/],
    [{ since: { ...since, index: 4 } }, /Shard 0: The previous backup is of another database/],
    [{ since, first: 2 }, /Shard 1: The log lacks the required/],
  ] as const;
  for (const [how, message] of cases) await assert.rejects(shown(how), message);
});
