import assert from "node:assert/strict";
import { test } from "node:test";
import { keysFixture } from "../../../../test/support/keys-fixture.ts";
import { countElementRows, countRowAccesses } from "../../../../test/support/row-work.ts";
import { seeds } from "../../../../test/support/torture.ts";
import { must } from "../../../base/assert.ts";
import { finishSteps, StepMeter } from "../../../base/steps.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { ResultSizeLimiter } from "../result-limit.ts";
import { ConsumerGroup } from "./consumer-group.ts";
import { claimIdleEntries, deliverNewEntries } from "./deliveries.ts";
import { addEntry, trimStream } from "./entries.ts";
import { fullStreamIdRange, lowestStreamId } from "./stream-id.ts";
import { Stream } from "./stream.ts";

const key = "stream";
const entry = { key, id: undefined, fields: [Buffer.from("f"), Buffer.from("v")] };
const exact = { maxLength: Infinity, minId: lowestStreamId, isApproximate: false, limit: Infinity };

for (const seed of seeds(1, 1)) {
  test(`a stream behaves as an array and leaves no rows, seed ${seed}`, async () => {
    const db = await keysFixture();
    const random = new SeededRandom(seed);
    const model: string[] = [];
    for (let step = 0; step < 600; step++) {
      db.run((tx, at) => {
        const add = () => must(finishSteps(addEntry(tx, at, { ...entry, blockEntries: 3 })));
        model.push(...Array.from({ length: random.below(4) }, add));
        const stream = Stream.open(tx, at, key);
        const index = random.below(model.length + 1);
        const choice = random.below(8);
        const minId = model[index];
        const rule = choice === 0 && minId ? { minId } : { maxLength: model.length - index };
        if (choice < 2) {
          assert.equal(
            finishSteps(stream.trim(tx, { ...exact, ...rule })),
            model.splice(0, index).length,
          );
        } else {
          const ids = model.splice(index, 2);
          assert.equal(finishSteps(stream.delete(tx, [...ids, ...ids].toReversed())), ids.length);
          stream.setLastId(tx, model.at(-1) ?? lowestStreamId);
        }
        stream.save(tx, undefined);
        assert.deepEqual(
          Array.from(stream.range(fullStreamIdRange), (found) => found?.id),
          model,
        );
        assert.equal(stream.state.firstId, model[0] ?? lowestStreamId);
      });
    }
    db.run((tx, at) =>
      finishSteps(trimStream(tx, Stream.open(tx, at, key), { ...exact, maxLength: 0 })),
    );
    assert.equal(countElementRows(db), 0);
  });
}

test("approximate trimming costs a few rows per block; a large trim deletes ranges", async () => {
  const db = await keysFixture();
  const trim = { ...exact, maxLength: 1_000, isApproximate: true };
  const add = (count: number) =>
    countRowAccesses(db, (tx, at) => {
      for (let n = 0; n < count; n++) finishSteps(addEntry(tx, at, { ...entry, trim }));
    });
  add(1_000);
  assert.deepEqual(add(100), { gets: 100, ranges: 3, writes: 203 });
  const work = countRowAccesses(db, (tx, at) => {
    assert.equal(
      finishSteps(trimStream(tx, Stream.open(tx, at, key), { ...exact, maxLength: 99 })),
      901,
    );
  });
  assert.deepEqual([work.writes, countElementRows(db)], [5, 99]);
});

test("approximate trimming keeps less than 4 KB of extra entries", async () => {
  const db = await keysFixture();
  const trim = { ...exact, maxLength: 5, isApproximate: true };
  for (const [bytes, longest] of [
    [70_000, 5],
    [1_000, 8],
  ] as const) {
    const fields = [Buffer.from("f"), Buffer.alloc(bytes)];
    const lengths = Array.from({ length: 20 }, () =>
      db.run((tx, at) => {
        finishSteps(addEntry(tx, at, { ...entry, fields, trim }));
        return Stream.open(tx, at, key).length;
      }),
    );
    assert.equal(Math.max(...lengths), longest);
  }
});

test("entries are claimed once idle, and a destroyed group leaves no rows", async () => {
  const db = await keysFixture();
  const name = "\0".repeat(3_000);
  const id = db.run((tx, at) => finishSteps(addEntry(tx, at, entry)));
  db.run((tx, at) => {
    const position = { lastId: lowestStreamId, entriesRead: 0 };
    const group = ConsumerGroup.create(Stream.open(tx, at, key), name, position);
    finishSteps(
      deliverNewEntries(tx, group, {
        consumer: name,
        count: 1,
        noAck: false,
        limit: new ResultSizeLimiter(),
        meter: new StepMeter(),
      }),
    );
  });
  const claim = { consumer: "b", minIdleMs: 100, justIds: false, start: lowestStreamId, count: 1 };
  for (const expected of [[], [id], []]) {
    await db.pass(50);
    db.run((tx, at) => {
      const group = must(ConsumerGroup.find(Stream.open(tx, at, key), name));
      assert.deepEqual(finishSteps(claimIdleEntries(tx, group, claim)).claimed, expected);
    });
  }
  db.run((tx, at) => ConsumerGroup.find(Stream.open(tx, at, key), name)?.destroy(tx));
  assert.equal(countElementRows(db), 1);
});

test("a consumer with all pending entries is deleted in a few writes, and leaves no rows", async () => {
  const db = await keysFixture();
  const position = { lastId: lowestStreamId, entriesRead: 0 };
  db.run((tx, at) => {
    for (let n = 0; n < 300; n++) finishSteps(addEntry(tx, at, entry));
  });
  db.run((tx, at) => ConsumerGroup.create(Stream.open(tx, at, key), "g", position).save(tx));
  const rows = countElementRows(db);
  for (const consumer of ["a", "b"]) {
    db.run((tx, at) => {
      const group = must(ConsumerGroup.find(Stream.open(tx, at, key), "g"));
      const limits = { limit: new ResultSizeLimiter(), meter: new StepMeter() };
      finishSteps(deliverNewEntries(tx, group, { consumer, count: 150, noAck: false, ...limits }));
    });
  }
  const deleteConsumer = (name: string, left: number) =>
    countRowAccesses(db, (tx, at) => {
      const group = must(ConsumerGroup.find(Stream.open(tx, at, key), "g"));
      assert.equal(finishSteps(group.deleteConsumer(tx, name)), 150);
      assert.equal(group.state.pending, left);
      assert.equal([...group.pendingIn(fullStreamIdRange)].filter(Boolean).length, left);
    });
  deleteConsumer("a", 150);
  assert.ok(deleteConsumer("b", 0).writes < 10);
  assert.equal(countElementRows(db), rows);
});

test("addEntry() refuses an entry that one operation could not move", async () => {
  const db = await keysFixture();
  const fields = Array.from({ length: 34 }).fill(Buffer.alloc(1024 * 1024)) as Buffer[];
  assert.throws(() => db.run((tx, at) => finishSteps(addEntry(tx, at, { ...entry, fields }))), {
    code: "TOO_LARGE",
    message: /^Stream entry must have at most 33554432 bytes: it has 35651584$/,
  });
});
