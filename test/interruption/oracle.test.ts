import assert from "node:assert/strict";
import { test } from "node:test";
import type { Outcome, State } from "./case.ts";
import { violationOf } from "./oracle.ts";

/** Each digit is a counter. */
function stateOf(digits: string): State {
  return new Map(Object.entries(digits));
}

test("violationOf() accepts only the states that the reply allows", () => {
  const done: Outcome = { kind: "done", reply: 2 };
  const runs = { before: stateOf("00"), undisturbed: { outcome: done, state: stateOf("11") } };
  const table: [outcome: Partial<Outcome>, isAtomic: boolean, allowed: string[]][] = [
    [{}, true, ["11"]],
    [{}, false, ["11"]],
    [{ reply: 1 }, true, []],
    [{ kind: "failed" }, true, ["00"]],
    [{ kind: "failed" }, false, ["00"]],
    [{ kind: "unknown" }, true, ["00", "11"]],
    [{ kind: "unknown" }, false, ["00", "10", "11"]],
    [{ kind: "partial", stored: 1 }, false, ["10"]],
    [{ kind: "partial", stored: 1 }, true, []],
  ];
  for (const [outcome, isAtomic, allowed] of table) {
    const accepted = ["00", "10", "11", "21", "1", "111"].filter((digits) => {
      const observed = { outcome: { ...done, ...outcome }, state: stateOf(digits) };
      return violationOf(observed, { ...runs, isAtomic }) === undefined;
    });
    assert.deepEqual(accepted, allowed, JSON.stringify({ outcome, isAtomic }));
  }
});
