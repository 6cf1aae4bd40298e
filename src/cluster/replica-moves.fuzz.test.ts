import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import fc from "fast-check";
import { parseReplicaCount } from "./assignment.ts";
import type { NodesByShard } from "./assignment.ts";
import { planReplicaAssignment } from "./replica-moves.ts";
import type { ShardReplica } from "./roster.ts";

const names = ["a", "b", "c", "d", "e", "f", "g"];
const clusters = fc.record({
  replicas: fc.integer({ min: 2, max: 4 }),
  zones: fc.option(fc.array(fc.constantFrom("x", "y", "z"), { minLength: 7, maxLength: 7 })),
  first: fc.array(fc.subarray(names, { minLength: 2 }), { minLength: 1, maxLength: 9 }),
  dead: fc.subarray(names, { maxLength: 1 }),
  drained: fc.subarray(names, { maxLength: 2 }),
  pin: fc.option(fc.constantFrom(...names), { freq: 2 }),
});

test("planReplicaAssignment() converges to separate zones and balanced nodes, and removes no holder early", () => {
  fc.assert(
    fc.property(clusters, ({ replicas, zones, first, dead, drained, pin }) => {
      const zoneOf = (node: string) => zones?.[names.indexOf(node)];
      const usable = names.filter((node) => !dead.includes(node) && !drained.includes(node));
      const pinned = pin !== null && usable.includes(pin) ? [[1, pin] as const] : [];
      const isLost = (_: number, node: string): boolean => dead.includes(node);
      const count = first.length + 1;
      const wishes = { replicas, count, stored: count, drained, pinned, isLost };
      let holders: NodesByShard = [[], ...first];
      // A new replica needs one step to catch up.
      for (let before = holders, steps = 0; ; steps++) {
        assert.ok(steps < 300, "The replicas move for ever");
        const running = [names, ...holders.slice(1)].flatMap((nodes, shard) => {
          return nodes
            .filter((node) => !dead.includes(node))
            .map((node, at): ShardReplica => {
              const state = {
                zone: zoneOf(node),
                isCurrent: before[shard]?.includes(node) === true,
              };
              return {
                ...state,
                shard,
                node,
                role: at ? "following" : "leading",
                epoch: 1,
                index: 1,
              };
            });
        });
        const next = planReplicaAssignment(running, { ...wishes, holders });
        for (const [shard, nodes] of next.entries()) {
          if (holders[shard]?.every((node) => nodes.includes(node))) continue;
          const current = running.filter((each) => each.shard === shard && each.isCurrent);
          assert.ok(current.filter(({ node }) => nodes.includes(node)).length >= replicas);
        }
        if (isDeepStrictEqual([before, holders], [next, next])) break;
        before = holders;
        holders = next;
      }
      const zoneCount = (nodes: readonly string[]): number => new Set(nodes.map(zoneOf)).size;
      for (const nodes of holders.slice(1)) {
        assert.deepEqual(
          [nodes.length, nodes.filter((it) => !usable.includes(it))],
          [replicas, []],
        );
        assert.equal(zoneCount(nodes), Math.min(replicas, zoneCount(usable)));
      }
      for (const [shard, node] of pinned) assert.ok(holders[shard]?.includes(node));
      const loads = usable.map((node) => holders.flat().filter((each) => each === node).length);
      if (zones === null) assert.ok(Math.max(...loads) - Math.min(...loads) <= 1, String(loads));
    }),
  );
});

test("parseReplicaCount() accepts only 2 to 5 and all", () => {
  const texts = fc.oneof(fc.string(), fc.nat(12).map(String), fc.constant(" All"));
  fc.assert(
    fc.property(texts, (text) => {
      const expected = [2, 3, 4, 5, "all"].find(
        (each) => String(each) === text.trim().toLowerCase(),
      );
      assert.equal(parseReplicaCount(text), expected);
    }),
  );
});

test("planReplicaAssignment() begins only repairs during a handover", () => {
  const running = [
    [0, "a"],
    [0, "b"],
    [0, "c"],
    [1, "a"],
  ] as const;
  const state = { role: "leading", epoch: 1, index: 1, isCurrent: true } as const;
  const replicas = running.map(([shard, node]) => ({ ...state, shard, node }));
  const plan = { replicas: 2, holders: [[], ["a", "b"]], drained: ["a"], pinned: [] };
  const next = (isHandingOver: boolean, lost?: string) => {
    const isLost = (_: number, node: string): boolean => node === lost;
    return planReplicaAssignment(replicas, {
      ...plan,
      count: 2,
      stored: 2,
      isHandingOver,
      isLost,
    }).join("");
  };
  assert.deepEqual([next(false), next(true), next(true, "b")], ["a,b,c", "a,b", "a,b,c"]);
});

test("planReplicaAssignment() does not rely on the replicas of a leader that was just replaced", () => {
  const holders = [[], ["a", "b", "c"]];
  const counts = { replicas: 2, count: 2, stored: 2 };
  const wishes = { ...counts, holders, drained: [], pinned: [], isLost: () => false };
  const all = [0, 1].flatMap((shard) =>
    ["a", "b", "c"].map((node) => {
      const role = node === "c" ? "following" : "leading";
      return { shard, node, role, epoch: node === "a" ? 2 : 1, index: 1, isCurrent: true } as const;
    }),
  );
  assert.deepEqual(planReplicaAssignment(all, wishes), holders);
  assert.deepEqual(
    planReplicaAssignment(
      all.filter(({ node }) => node !== "b"),
      wishes,
    ),
    [[], ["a", "c"]],
  );
});
