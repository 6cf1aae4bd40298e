import assert from "node:assert/strict";
import { test } from "node:test";
import { planLeadershipHandOvers } from "./hand-overs.ts";
import type { LeaderPreferences } from "./hand-overs.ts";

/** The nodes are a, b and c; `leaders` has a letter for each shard. */
function first(leaders: string, wishes: Partial<LeaderPreferences>): string | undefined {
  const replicas = [...leaders].flatMap((leader, shard) => {
    return ["a", "b", "c"].map((node) => {
      const role = node === leader ? ("leading" as const) : ("following" as const);
      return { shard, node, role, epoch: 1, index: 0 };
    });
  });
  const busy = [...leaders].map((_, shard) => shard);
  const [next] = planLeadershipHandOvers(replicas, { busy, drained: [], pinned: [], ...wishes });
  return next && `${next.leader.shard} to ${next.to}`;
}

test("planLeadershipHandOvers() honours pins and drains, and then balances the leaders", () => {
  const cases: readonly (readonly [string, Partial<LeaderPreferences>, string | undefined])[] = [
    ["abca", {}, undefined],
    ["aaa", {}, "2 to b"],
    ["aab", {}, "1 to c"],
    ["aab", { pinned: [[1, "a"]] }, undefined],
    ["aab", { busy: [0, 2] }, undefined],
    ["abc", { pinned: [[0, "c"]] }, "0 to c"],
    ["abc", { pinned: [[0, "gone"]] }, undefined],
    ["aab", { drained: ["a"] }, "1 to c"],
    ["abc", { drained: ["a", "b", "c"] }, undefined],
    ["aa-", {}, undefined],
  ];
  for (const [leaders, wishes, next] of cases) assert.equal(first(leaders, wishes), next, leaders);
});
