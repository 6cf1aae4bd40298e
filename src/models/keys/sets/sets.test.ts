import { finishSteps } from "../../../base/steps.ts";
import assert from "node:assert/strict";
import { test } from "node:test";
import { keysFixture } from "../../../../test/support/keys-fixture.ts";
import { seeds } from "../../../../test/support/torture.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { addToSet, collectMembersWithinLimit, popFromSet, readSet } from "./sets.ts";

const key = "s";
const members = Array.from({ length: 200 }, (_, n) => (n % 50 === 0 ? "x".repeat(2_000) : "") + n);

for (const seed of seeds(1, 10)) {
  test(`a set is sampled, paged and popped completely, seed ${seed}`, async () => {
    const db = await keysFixture();
    const random = new SeededRandom(seed);
    db.run((tx, keys) => addToSet(tx, keys, { key, members: [...members, ...members] }));
    const set = readSet(db.shard.tip, db.context(), key) ?? assert.fail();
    const drawn = Array.from({ length: 4_000 }, () => finishSteps(set.sample(2, random)));
    assert.ok(drawn.every(([a, b]) => a !== b));
    assert.deepEqual(new Set(drawn.flat()), new Set(members));
    const paged: string[] = [];
    for (let page = set.page("", 7); ; page = set.page(page.next, 7)) {
      paged.push(...page.items);
      if (page.next === undefined) break;
    }
    assert.deepEqual(paged.sort(), members.toSorted());
    const pop = () =>
      db.run((tx, keys) => finishSteps(popFromSet(tx, keys, { key, count: 3, random })));
    assert.deepEqual(Array.from({ length: 70 }, pop).flat().sort(), members.toSorted());
    assert.equal(readSet(db.shard.tip, db.context(), key), undefined);
  });
}

test("collectMembersWithinLimit() orders a small set of integers, as Redis does", () => {
  const ordered = ["-3", "9", "10", "9007199254740992", "9007199254740993"];
  assert.deepEqual(finishSteps(collectMembersWithinLimit(ordered.toReversed())), ordered);
});
