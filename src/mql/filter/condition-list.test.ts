import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { cpuWorkMeter } from "../../base/work-meter.ts";
import { compileProjection } from "../compile-projection.ts";
import {
  computeYieldingIfSlow,
  UNYIELDING_WORK_UNITS_MAX,
  withYieldingEnabled,
} from "../pauses.ts";
import { compileFilter } from "./compile-filter.ts";

const list = <T>(length: number, at: (n: number) => T) => Array.from({ length }, (_, n) => at(n));
const compile = (filter: Record<string, unknown>) => compileFilter(documentOf(filter), { now: 0 });
const document = encodeObject({ a: list(2_000, (n) => n), b: list(2_000, (n) => ({ n })), c: 1 });

function withPauses<T>(compute: (document: Buffer) => T): T {
  const steps = computeYieldingIfSlow(compute, document);
  for (let pauses = 0; ; pauses++) {
    const before = cpuWorkMeter.done;
    const step = withYieldingEnabled(undefined, () => steps.next());
    assert.ok(cpuWorkMeter.done - before < 2 * UNYIELDING_WORK_UNITS_MAX);
    if (step.done !== true) continue;
    assert.ok(pauses > 3, `${pauses} pauses`);
    return step.value;
  }
}

test("a filter counts the work of its conditions, so that a scan pauses between documents", () => {
  const { matches } = compile({ $or: list(500, (n) => ({ c: -n, d: n })) });
  const before = cpuWorkMeter.done;
  assert.equal(matches(document), false);
  assert.ok(cpuWorkMeter.done - before >= 500);
});

test("many conditions on a long array pause within the document", () => {
  // Only the last condition of each list decides.
  for (const [last, isStored] of [
    [1_999, true],
    [2_000, false],
  ] as const) {
    const absent = [...list(200, (n) => -1 - n), last];
    const cases = [
      [{ a: { $all: [...list(200, (n) => 1_700 + n), last] } }, isStored],
      [{ $or: absent.map((a) => ({ a, c: 1 })) }, isStored],
      [{ $nor: absent.map((n) => ({ "b.n": n })) }, !isStored],
      [{ $or: absent.map((n) => ({ b: { $elemMatch: { n } } })) }, isStored],
      [{ $and: absent.map((a) => ({ $nor: [{ a }, { c: 2 }] })) }, !isStored],
    ] as const;
    for (const [at, [filter, expected]] of cases.entries())
      assert.equal(withPauses(compile(filter).matches), expected, `case ${at}`);
  }
});

test("the position of a match survives pauses", () => {
  const filter = compile({ b: { $elemMatch: { $or: list(100, (n) => ({ n: 1_900 + n })) } } });
  assert.equal(withPauses(filter.positionIn), 1_900);
});

test("a projection with many conditions asks for pauses, and has the same result with them", () => {
  const wide = { b: { $elemMatch: { $or: list(100, (n) => ({ n: 1_900 + n })) } } };
  for (const spec of [wide, { "b.$": 1 }]) {
    const projection = compileProjection(documentOf(spec), { now: 0, filter: compile(wide) });
    assert.equal(projection?.mayBeSlow, true);
    assert.deepEqual(
      withPauses((each) => projection.apply(each)),
      encodeObject({ b: [{ n: 1_900 }] }),
    );
  }
});
