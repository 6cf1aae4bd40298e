import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../src/ports/seeded-random.ts";
import { findLinearizabilityViolation } from "./register-checker.ts";
import type { RegisterOperation } from "./register-checker.ts";

/** An operation as a tuple of request time, reply time, value read and value written. */
type Row = readonly [number, number, (string | null | undefined)?, string?];

function check(...rows: readonly Row[]): string | undefined {
  return findLinearizabilityViolation(
    rows.map(([sentAt, answeredAt, saw, wrote], at) => {
      return { name: `o${at}`, sentAt, answeredAt, saw, wrote };
    }),
  );
}

const write = (from: number, to: number, value: string): Row => [from, to, undefined, value];
const never = Infinity;

test("findLinearizabilityViolation() accepts linearizable histories", () => {
  assert.equal(check(write(1, 2, "a"), [3, 4, "a"]), undefined);
  assert.equal(check(write(1, 4, "a"), [2, 3, null]), undefined, "a read during a write");
  assert.equal(check(write(1, 6, "a"), write(2, 5, "b"), [7, 8, "a"]), undefined);
  assert.equal(check([1, 2, null, "a"], [3, 4, "a", "b"], [5, 6, "b"]), undefined);
  assert.equal(check(write(1, never, "a"), [3, 4, null], [5, 6, "a"]), undefined, "late effect");
  assert.equal(check([1, never, undefined, "a"], [3, 4, null]), undefined, "no effect");
});

test("findLinearizabilityViolation() finds stale, lost and duplicated values", () => {
  const wrong: readonly (readonly Row[])[] = [
    [write(1, 2, "a"), [3, 4, null]],
    [write(1, 2, "a"), write(3, 4, "b"), [5, 6, "a"]],
    [write(1, 6, "a"), [2, 3, "a"], [4, 5, null]],
    [
      [1, 2, null, "a"],
      [3, 4, null, "b"],
    ],
    [write(1, never, "a"), [3, 4, "a"], [5, 6, null]],
    [[3, 4, "a"], write(5, 6, "a")],
  ];
  for (const rows of wrong) assert.ok(check(...rows), JSON.stringify(rows));
});

/** Generates a valid history, in which each operation applies between its request and reply. */
function honest(random: SeededRandom, count: number): RegisterOperation[] {
  let value: string | null = null;
  const times = Array.from({ length: count }, (_, at) => at * 10 + random.below(10));
  return times.map((effectAt, at) => {
    const saw = value;
    const wrote = random.below(2) === 0 ? `v${at}` : undefined;
    value = wrote ?? value;
    const isAnswered = random.below(10) > 0;
    const sentAt = effectAt - random.below(40) - at / 1e6;
    const answeredAt = isAnswered ? effectAt + random.below(40) + at / 1e6 : never;
    const knows = isAnswered && (wrote === undefined || random.below(2) === 0);
    return { name: `o${at}`, sentAt, answeredAt, saw: knows ? saw : undefined, wrote };
  });
}

test("findLinearizabilityViolation() accepts any history of a correct register, and is fast on long ones", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const found = findLinearizabilityViolation(honest(new SeededRandom(seed), 2_000));
    assert.equal(found, undefined, `seed ${seed}`);
  }
});
