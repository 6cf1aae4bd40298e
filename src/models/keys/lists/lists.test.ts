import { finishSteps } from "../../../base/steps.ts";
import assert from "node:assert/strict";
import { test } from "node:test";
import { keysFixture } from "../../../../test/support/keys-fixture.ts";
import { countElementRows, countRowAccesses } from "../../../../test/support/row-work.ts";
import { seeds } from "../../../../test/support/torture.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import {
  findElementIndexes,
  getElement,
  getElements,
  insertElement,
  popElements,
  pushElements,
  removeElements,
  setElement,
  trimList,
} from "./lists.ts";

const key = "list";
const bytes = (n: number | undefined) => Buffer.from(String(n));
const numbers = (values: Uint8Array[] = []) => values.map((each) => Number(Buffer.from(each)));

async function listOf(model: readonly number[]) {
  const db = await keysFixture();
  db.run((tx, at) => pushElements(tx, at, { key, end: "right", values: model.map(bytes) }));
  return db;
}

for (const seed of seeds(1, 1)) {
  test(`a fragmented list behaves as an array and leaves no rows, seed ${seed}`, async () => {
    const random = new SeededRandom(seed);
    let model = Array.from({ length: 900 }, (_, n) => (n < 750 && n % 3 === 0 ? 0 : n));
    const db = await listOf(model);
    db.run((tx, at) => finishSteps(removeElements(tx, at, { key, value: bytes(0), count: 0 })));
    model = model.filter((n) => n !== 0);
    for (let n = 1_000; model.length > 0; n++) {
      const index = random.below(model.length);
      const side = random.below(2);
      const choice = random.below(7);
      const value = bytes(n);
      const pivot = bytes(model[index]);
      const end = side === 0 ? "left" : "right";
      db.run((tx, at) => {
        if (choice < 3) {
          finishSteps(insertElement(tx, at, { key, pivot, value, isAfter: side === 1 }));
          model.splice(index + side, 0, n);
        } else if (choice === 3) {
          finishSteps(removeElements(tx, at, { key, value: pivot, count: -side }));
          model.splice(index, 1);
        } else if (choice === 4) {
          setElement(tx, at, { key, index, value });
          model[index] = n;
        } else if (choice === 5) {
          pushElements(tx, at, { key, end, values: [value] });
          model.splice(side * model.length, 0, n);
        } else {
          const count = 1 + random.below(n < 1_300 ? 4 : 120);
          const popped = side === 0 ? model.splice(0, count) : model.splice(-count).toReversed();
          assert.deepEqual(numbers(popElements(tx, at, { key, end, count })), popped);
        }
        const found = finishSteps(getElements(tx, at, { key, start: index, stop: index + 19 }));
        assert.deepEqual(numbers(found), model.slice(index, index + 20));
      });
    }
    assert.equal(countElementRows(db), 0);
  });
}

test("operations on a long list touch few rows, and its header stays small", async () => {
  const db = await listOf(Array.from({ length: 10_000 }, (_, n) => (n % 20 === 0 ? 0 : n)));
  const value = bytes(0);
  const pivot = bytes(5_001);
  const end = "left" as const;
  const work = countRowAccesses.bind(undefined, db);
  const push = work((tx, at) => pushElements(tx, at, { key, end, values: [value] }));
  assert.deepEqual(push, { gets: 1, ranges: 0, writes: 2 });
  const pop = work((tx, at) => popElements(tx, at, { key, end, count: 1 }));
  assert.deepEqual(pop, { gets: 2, ranges: 0, writes: 2 });
  const insertion = { key, pivot, value, isAfter: true };
  assert.equal(work((tx, at) => finishSteps(insertElement(tx, at, insertion))).writes, 2);
  assert.equal(
    work((tx, at) => finishSteps(removeElements(tx, at, { key, value: pivot, count: 1 }))).writes,
    2,
  );

  db.run((tx, at) => finishSteps(removeElements(tx, at, { key, value, count: 0 })));
  assert.ok(Number(db.shard.tip.get(db.context().space.header(key))?.length) < 300);
  const read = work((tx, at) => getElement(tx, at, { key, index: 4_000 }));
  assert.deepEqual(read, { gets: 4, ranges: 0, writes: 0 });
  assert.ok(work((tx, at) => trimList(tx, at, { key, start: 4_000, stop: 4_000 })).writes < 100);
  assert.equal(countElementRows(db), 1);
});

test("a search reports indexes from both ends, pauses, and sees the writes of its operation", async () => {
  const db = await listOf(Array.from({ length: 3_000 }, (_, n) => (n % 1_000 === 700 ? 0 : n + 1)));
  const search = { key, value: bytes(0), rank: 1, count: 0, comparedMax: 0 };
  db.run((tx, at) => {
    const find = (options = {}) => findElementIndexes(tx, at, { ...search, ...options });
    assert.ok([...find()].length >= 8);
    assert.deepEqual(finishSteps(find()), [700, 1_700, 2_700]);
    assert.deepEqual(finishSteps(find({ rank: -2 })), [1_700, 700]);
    assert.deepEqual(finishSteps(find({ comparedMax: 1_700 })), [700]);
    setElement(tx, at, { key, index: 700, value: bytes(1) });
    setElement(tx, at, { key, index: 900, value: bytes(0) });
    finishSteps(
      insertElement(tx, at, { key, pivot: bytes(1_001), value: bytes(0), isAfter: false }),
    );
    assert.deepEqual(finishSteps(find()), [900, 1_000, 1_701, 2_701]);
    assert.deepEqual(finishSteps(find({ rank: -1, count: 3 })), [2_701, 1_701, 1_000]);
  });
});

test("a search reports a missing element", async () => {
  const db = await listOf(Array.from({ length: 1_000 }, (_, n) => n));
  const { elements, elementsEnd } = db.context().space;
  const rows = [...db.shard.tip.range(elements, elementsEnd)];
  db.run((tx) => rows.slice(500, 501).forEach(([row]) => tx.delete(row)));
  const search = { key, value: bytes(-1), rank: 1, count: 0, comparedMax: 0 };
  assert.throws(() => finishSteps(findElementIndexes(db.shard.tip, db.context(), search)), {
    code: "CORRUPTION",
    message: /1 elements are missing/,
  });
});
