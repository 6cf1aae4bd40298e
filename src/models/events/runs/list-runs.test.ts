import assert from "node:assert/strict";
import { test } from "node:test";
import { DeletedRowMeter, MANY_DELETED } from "../../../../test/support/deleted-rows.ts";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import { SCAN_TOMBSTONES_MAX } from "../../../store/tombstone-limited-scan.ts";
import { encodeJsonRowValue } from "../topics/rows.ts";
import { listRuns } from "./list-runs.ts";
import type { ListRunsRequest } from "./list-runs.ts";
import { runRowKey, stateIndexPrefix, timeAndId } from "./run-keys.ts";

const TOPIC_ID = 1;
const idOf = (at: number) => `r${100_000 + at}`;

test("listRuns() ends a page among many deleted rows, and misses no run there", async (t) => {
  const meter = new DeletedRowMeter(t);
  const { shard } = await openTestShard();
  const last = MANY_DELETED - 1;
  // A scan of the index of running runs stops at the entry of this run, which has completed.
  const atStop = MANY_DELETED - SCAN_TOMBSTONES_MAX;
  const kept = [0, 1, atStop - 1, atStop, atStop + 1, last];
  await shard.execute((tx) => {
    for (let at = 0; at <= last; at++) {
      const entry = timeAndId(at, idOf(at));
      tx.delete(stateIndexPrefix(TOPIC_ID, "running") + entry);
      tx.delete(runRowKey(TOPIC_ID, idOf(at)));
      if (!kept.includes(at)) continue;
      tx.put(stateIndexPrefix(TOPIC_ID, "completed") + entry, Buffer.alloc(0));
      tx.put(
        runRowKey(TOPIC_ID, idOf(at)),
        encodeJsonRowValue({ state: "completed", createdAt: at }),
      );
    }
  });
  function* listAll(query: Partial<ListRunsRequest>) {
    const ids: string[] = [];
    for (let after: string | undefined; ; yield) {
      const page = listRuns(shard.tip, TOPIC_ID, { topic: "workflow.w", ...query, after });
      ids.push(...page.items.map(({ id }) => id));
      if ((after = page.next) === undefined) return ids;
    }
  }
  const ids = kept.map(idOf);
  for (const limit of [1, 2, 100]) {
    assert.deepEqual(meter.assertYields("by id", listAll({ limit })), ids);
    const newest = meter.assertYields("newest", listAll({ order: "newest", limit }));
    assert.deepEqual(newest, ids.toReversed());
  }
  const running = listAll({ order: "newest", state: "running" });
  assert.deepEqual(meter.assertYields("running", running), []);
});
