import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject } from "../../test/support/documents-fixture.ts";
import { cpuWorkMeter } from "../base/work-meter.ts";
import { compileFilter } from "./filter/compile-filter.ts";
import { UNYIELDING_WORK_UNITS_MAX, computeYieldingIfSlow, withYieldingEnabled } from "./pauses.ts";

const bits = Array.from({ length: 20_000 }, (_, at) => ((at * at) % 8_191).toString(2)).join("");
const long = `${"é word ".repeat(300_000)}needle`;
const search = (name: string, regex: string) => ({ $expr: { [name]: { input: "$a", regex } } });

// The filter, the value, and whether it matches.
const cases = [
  [{ a: { $regex: "n[e]+DLE", $options: "i" } }, long, true],
  [{ a: { $regex: "1[01]{11}x" } }, `${bits.slice(0, 60_000)}100000000000x`, true],
  [{ a: { $regex: String.raw`(\w+) \1 ` } }, long.slice(0, 700_000), false],
  [{ a: { $regex: String.raw`^(a+)+\1$` } }, Array<string>(40).fill(`${"a".repeat(13)}!`), false],
  [search("$regexMatch", "n[e]+dle"), long.slice(-200_000), true],
  [search("$regexFind", String.raw`(\w)\1`), long.slice(-200_000), true],
  // All the work is inside of one look-around, atomic group, run or back-reference.
  [{ a: { $regex: "^(?=(?:é|[a-z]+| )*needle)" } }, long.slice(-700_000), true],
  [{ a: { $regex: "^(?!(?>(?:é|[a-z]+| )*)$)" } }, long.slice(-700_000), false],
  [{ a: { $regex: "^(?:é word )++needle" } }, long, true],
  [{ a: { $regex: "^(?=.*[a-z]{6})" } }, long, true],
  [{ a: { $regex: "needle(?<=^é.*)" } }, long.slice(-700_006), true],
  [{ a: { $regex: "^(?:(?!words).)*$" } }, long, true],
  [{ a: { $regex: String.raw`^(é+) \1$` } }, `${"é".repeat(1e6)} ${"é".repeat(1e6)}`, true],
] as const;

test("a search pauses, and other searches can use its pattern meanwhile", () => {
  for (const [given, a, expected] of cases) {
    const { matches } = compileFilter(documentOf(given), { now: 0 });
    const steps = computeYieldingIfSlow(matches, encodeObject({ a }));
    const other = encodeObject({ a: `${bits.slice(100, 400)}x aaa` });
    for (let pauses = 0; ; pauses++) {
      const before = cpuWorkMeter.done;
      const { done, value } = withYieldingEnabled(undefined, () => steps.next());
      assert.ok(cpuWorkMeter.done - before < 8 * UNYIELDING_WORK_UNITS_MAX, JSON.stringify(given));
      matches(other);
      if (done !== true) continue;
      assert.deepEqual([value, pauses > 1], [expected, true], JSON.stringify(given));
      break;
    }
  }
});
