import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { keysFixture } from "../../../../test/support/keys-fixture.ts";
import { reportSeedOnFailure, seeds } from "../../../../test/support/torture.ts";
import { compareKeys } from "../../../base/key.ts";
import { finishSteps } from "../../../base/steps.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { parseScore, decodeSortableScore, encodeSortableScore, formatScore } from "./scores.ts";
import type { ScoredMember } from "./sorted-set.ts";
import {
  addToSortedSet,
  popFromSortedSetInSteps,
  readSortedSet,
  removeSortedRange,
  readSortedSetRange,
} from "./sorted-sets.ts";

const key = "z";
const long = "x".repeat(1_800);
const inOrder = (a: ScoredMember, b: ScoredMember) =>
  a.score - b.score || compareKeys(a.member, b.member);

/** Wraps a view so that the test fails if too many rows are read. */
function limited(view: ReadView, rows: number): ReadView {
  let left = rows;
  const take = () => assert.ok(--left >= 0, `more than ${rows} rows were read`);
  return {
    get: (row) => (take(), view.get(row)),
    *range(start, end, options) {
      for (const row of view.range(start, end, options)) yield (take(), row);
    },
  };
}

for (const seed of seeds(1, 10)) {
  test(`a sorted set grows and shrinks as an array does, seed ${seed}`, () => {
    return reportSeedOnFailure(seed, async () => {
      const db = await keysFixture();
      const random = new SeededRandom(seed);
      let model: ScoredMember[] = [];
      const add = (count: number): void => {
        const base = [0, -random.below(100), random.below(100)][random.below(3)] ?? 0;
        const entries = Array.from({ length: count }, () => ({
          member: (random.below(30) === 0 ? long : "") + random.below(50_000),
          score: base + random.below(20) / 4,
        }));
        db.run((tx, keys) => addToSortedSet(tx, keys, { key, entries }));
        const all = new Map([...model, ...entries].map((entry) => [entry.member, entry]));
        model = [...all.values()].sort(inOrder);
      };
      for (let round = 0; round < 60 || model.length > 0; round++) {
        if (round < 80) add(random.below(round < 30 ? 900 : 5));
        const min = random.below(model.length + 1);
        const range = { by: "rank", min, max: min + random.below(round < 30 ? 9 : 400) } as const;
        const removed = db.run((tx, keys) =>
          finishSteps(removeSortedRange(tx, keys, { key, range })),
        );
        assert.equal(removed, model.splice(min, range.max - min + 1).length);
        const count = random.below(70);
        const popped = db.run((tx, keys) =>
          finishSteps(popFromSortedSetInSteps(tx, keys, { key, end: "min", count })),
        );
        assert.deepEqual(popped, model.splice(0, count));
        for (let n = random.below(50); n > 0; n--) {
          const pop = { key, end: "min", count: 1 } as const;
          assert.deepEqual(
            db.run((tx, keys) => finishSteps(popFromSortedSetInSteps(tx, keys, pop))),
            model.splice(0, 1),
          );
          const near = model[random.below(40)];
          if (near === undefined || random.below(4) > 0) continue;
          const entry = { ...near, score: near.score + (random.below(3) - 1) / 4 };
          db.run((tx, keys) => addToSortedSet(tx, keys, { key, entries: [entry] }));
          model = model.with(model.indexOf(near), entry).sort(inOrder);
        }
        for (let n = 0; n < 4 && model.length > 0; n++) {
          const set = readSortedSet(limited(db.shard.tip, 600), db.context(), key) ?? assert.fail();
          const rank = random.below(model.length);
          const bound = set.boundAt(model[rank] ?? assert.fail(), "before");
          assert.equal(finishSteps(set.rankOf(bound)), rank);
          const reverse = n % 2 === 0;
          const some = { by: "rank", min: rank, max: rank + 4 } as const;
          const expected = (reverse ? model.toReversed() : model).slice(rank, rank + 5);
          assert.deepEqual(
            finishSteps(readSortedSetRange(set, { range: some, reverse })),
            expected,
          );
        }
        await db.pass(0);
      }
      const { elements, elementsEnd } = db.context().space;
      assert.deepEqual([...db.shard.tip.range(elements, elementsEnd)], []);
    });
  });
}

test("scores keep their order in row keys, and their value in texts", () => {
  const score = fc.double({ noNaN: true });
  fc.assert(
    fc.property(score, score, (a, b) => {
      assert.equal(encodeSortableScore(a) < encodeSortableScore(b), a < b);
      assert.equal(decodeSortableScore(encodeSortableScore(a), 0), a + 0);
      assert.equal(parseScore(formatScore(a)), a + 0);
    }),
    { numRuns: 1_000 },
  );
});
