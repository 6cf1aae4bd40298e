/** Commands on a divided bucket neither fail nor wait for a timeout during handovers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { sleep } from "../../src/ports/sleep.ts";
import { ShardedCluster } from "../support/sharded-cluster.ts";
import { rounds, seeds } from "../support/torture.ts";

/** The latency limit. It is just below the 2 s after which the old leader abandons calls. */
const WAIT_MS_MAX = 1_900;
const raise = '{"$inc":{"n":1}}';
const pipelines = [
  ["BUCKET.INSERT log DOCS {} {} {}"],
  [`BUCKET.UPDATE b {"k":1} ${raise} LIMIT 1`],
  [`BUCKET.UPDATE b {"k":2} ${raise} ALL`],
  ["BUCKET.COUNT b"],
  ["MULTI", "INCR a", "BUCKET.INSERT log DOCS {} {}", "EXEC"],
];

for (const seed of seeds(1, 10)) {
  test(`documents are served during handovers, seed ${seed}`, async (t) => {
    const all = await ShardedCluster.start(t, { seed, nodes: 2 });
    const { time, random } = all;
    await all.change({ kind: "move shard", shard: 2, node: "n1" });
    const creation = ['BUCKET.INSERT b DOCS {"k":1} {"k":2} {"k":2}', "BUCKET.CREATE log"];
    await all.until(all.connect(0).pipeline(...creation, "BUCKET.DIVIDE b", "BUCKET.DIVIDE log"));
    const problems: string[] = [];
    const run = { isOver: false, shard: 0 };
    const working = pipelines.map(async (commands) => {
      const client = all.connect(2);
      for (; !run.isOver && !client.isClosed; await sleep(time, random.below(100))) {
        const since = time.monotonic();
        const answer = String((await client.pipeline(...commands)).at(-1));
        const ms = time.monotonic() - since;
        if (!/^-[A-Za-z]{3,}(?: |$)/.test(answer) && ms < WAIT_MS_MAX) continue;
        problems.push(`Shard ${run.shard}, ${ms} ms: ${commands[0]}: ${answer}`);
      }
    });
    for (let round = 0; round < rounds(6, 20); round++) {
      const shard = (run.shard = round % 2);
      const node = must(all.names.find((name) => name !== all.leaders[shard]));
      await all.change({ kind: "move shard", shard, node });
    }
    run.isOver = true;
    await all.until(Promise.all(working));
    assert.deepEqual(problems, []);
  });
}
