import assert from "node:assert/strict";
import { test } from "node:test";
import { findAnomaly } from "./history-checker.ts";
import type { TransactionStep } from "./history-checker.ts";

const append = (key: string, value: string): TransactionStep => ({ kind: "append", key, value });
const read = (key: string, ...list: string[]): TransactionStep => ({ kind: "read", key, list });

test("findAnomaly() accepts a serial history", () => {
  const history = [
    { name: "a", steps: [read("x"), append("x", "1")] },
    { name: "b", steps: [read("x", "1"), append("y", "2")] },
    { name: "c", steps: [read("x", "1"), read("y", "2")] },
  ];
  assert.equal(findAnomaly(history), undefined);
});

test("findAnomaly() finds write skew", () => {
  const history = [
    { name: "a", steps: [read("x"), append("y", "1")] },
    { name: "b", steps: [read("y"), append("x", "2")] },
    { name: "c", steps: [read("x", "2"), read("y", "1")] },
  ];
  assert.match(findAnomaly(history) ?? "", /^cycle/);
});

test("findAnomaly() finds a lost update", () => {
  const history = [
    { name: "a", steps: [read("x"), append("x", "1")] },
    { name: "b", steps: [read("x"), append("x", "2")] },
    { name: "c", steps: [read("x", "1", "2")] },
  ];
  assert.match(findAnomaly(history) ?? "", /^cycle/);
});

test("findAnomaly() finds uncommitted reads and contradictory reads", () => {
  assert.match(findAnomaly([{ name: "a", steps: [read("x", "9")] }]) ?? "", /never committed/);
  assert.equal(findAnomaly([{ name: "a", steps: [read("x", "9")] }], new Set(["9"])), undefined);
  const history = [
    { name: "a", steps: [append("x", "1"), append("x", "2")] },
    { name: "b", steps: [read("x", "1")] },
    { name: "c", steps: [read("x", "2")] },
  ];
  assert.match(findAnomaly(history) ?? "", /others as/);
});

test("findAnomaly() finds a lost acknowledged write if the history has times", () => {
  const history = [
    { name: "a", steps: [append("x", "1")], began: 0, ended: 1 },
    { name: "b", steps: [read("x")], began: 2, ended: 3 },
  ];
  assert.match(findAnomaly(history) ?? "", /^cycle/);
  assert.equal(findAnomaly(history.map(({ name, steps }) => ({ name, steps }))), undefined);
});

test("findAnomaly() finds a lost acknowledged write after many later transactions", () => {
  const between = Array.from({ length: 20_000 }, (_, at) => {
    return { name: `t${at}`, steps: [append("y", `y${at}`)], began: 2 * at + 2, ended: 2 * at + 5 };
  });
  const first = { name: "a", steps: [append("x", "1")], began: 0, ended: 1 };
  const last = { name: "b", steps: [read("x")], began: 50_000, ended: 50_001 };
  assert.equal(findAnomaly([first, ...between]), undefined);
  assert.match(findAnomaly([first, ...between, last]) ?? "", /^cycle: a → .* → b$/);
});
