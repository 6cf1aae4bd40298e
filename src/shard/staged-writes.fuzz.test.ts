import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { bytes, formatRows, openTestShard } from "../../test/support/test-shard.ts";
import { finishSteps } from "../base/steps.ts";
import { replayWantedWrites, stageWrites } from "./staged-writes.ts";
import type { Transaction } from "./transaction.ts";
import { observerOf, WriteOverlay } from "./write-overlay.ts";
import type { WriteSink } from "./write-overlay.ts";

const aKey = fc.string({ unit: fc.constantFrom("a", "b", "c"), minLength: 1, maxLength: 2 });
const someWrites = fc.array(
  fc.record({ kind: fc.constantFrom("put", "put", "delete", "range"), key: aKey, end: aKey }),
  { maxLength: 6 },
);
type Writes = readonly { kind: string; key: string; end: string }[];

function write(sink: WriteSink, writes: Writes, value: string): void {
  for (const { kind, key, end } of writes) {
    if (kind === "put") sink.put(key, bytes(value));
    else if (kind === "delete") sink.delete(key);
    else sink.deleteRange(key, end);
  }
}

test("staged writes have the effect of plain ones, amid other writes and after a crash", async () => {
  const aRound = fc.record({
    other: someWrites,
    before: someWrites,
    staged: someWrites,
    after: someWrites,
    fails: fc.constantFrom("no", "no", "savepoint", "operation"),
    flushes: fc.boolean(),
  });
  const property = fc.asyncProperty(fc.array(aRound, { maxLength: 4 }), async (rounds) => {
    const outcomes = [];
    for (const isStaged of [false, true]) {
      const parts = await openTestShard();
      const { shard } = parts;
      const seen: string[] = [];
      for (const [at, round] of rounds.entries()) {
        const list = new WriteOverlay();
        write(list, round.staged, `s${at}`);
        const staged = finishSteps(stageWrites(list));
        const rest = (tx: Transaction): void => {
          if (isStaged) tx.applyStaged?.(staged);
          else list.replayInto(tx);
          write(tx, round.after, `a${at}`);
          seen.push(formatRows(tx));
          if (round.fails !== "no") throw new RangeError("undone");
        };
        shard.run((tx) => write(tx, round.other, `o${at}`));
        const ignoreUndone = (run: () => void): void => {
          try {
            run();
          } catch (error) {
            if (!(error instanceof RangeError)) throw error;
          }
        };
        ignoreUndone(() =>
          shard.run((tx) => {
            write(tx, round.before, `b${at}`);
            if (round.fails === "savepoint") ignoreUndone(() => tx.savepoint(() => rest(tx)));
            else rest(tx);
          }),
        );
        seen.push(formatRows(shard.tip));
        if (round.flushes) await shard.flush();
      }
      await shard.tipDurable();
      seen.push(formatRows(shard.durable));
      await shard.close();
      seen.push(formatRows((await openTestShard({}, parts)).shard.tip));
      outcomes.push(seen);
    }
    assert.deepEqual(outcomes[1], outcomes[0]);
  });
  await fc.assert(property, { numRuns: 300 });
});

test("an observer of staged writes sees what they do to the rows that it wants", () => {
  const letters = ["a", "b", "c"];
  const keys = letters.flatMap((first) => [first, ...letters.map((second) => first + second)]);
  const someRows = fc.array(fc.oneof(aKey, fc.record({ start: aKey, end: aKey })), {
    maxLength: 3,
  });
  const property = fc.property(someWrites, someRows, (writes, wanted) => {
    const list = new WriteOverlay();
    write(list, writes, "new");
    for (let at = 0; at < 40; at++) list.put(`unwanted${at}`, bytes("x"));
    const seen = new WriteOverlay();
    replayWantedWrites(
      finishSteps(stageWrites(list)),
      observerOf(seen, () => wanted),
    );
    const isWanted = (key: string): boolean =>
      wanted.some((it) => (typeof it === "string" ? it === key : key >= it.start && key < it.end));
    for (const key of keys.filter(isWanted))
      assert.deepEqual(seen.lookup(key), list.lookup(key), key);
    assert.equal(seen.lookup("unwanted0"), undefined);
  });
  fc.assert(property, { numRuns: 1000 });
});
