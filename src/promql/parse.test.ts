import assert from "node:assert/strict";
import { test } from "node:test";
import { parsePromqlDuration } from "./duration.ts";
import { parsePromql, parseSelector } from "./parse.ts";

test("parsePromql() reads numbers, durations and strings", () => {
  const cases = {
    "2.": 2,
    ".5e-1": 0.05,
    "0x_1F": 31,
    "1_000": 1000,
    "010": 8,
    "1m30s": 90,
    "-iNf": -Infinity,
    "(nan) # comment": NaN,
    "'\\'\\n\\xc3\\xa9\\101\\u00b5\\U0001F600'": "'\néAµ😀",
    "`a\\n`": "a\\n",
  };
  for (const [text, value] of Object.entries(cases)) {
    const node = parsePromql(text);
    assert.equal("value" in node && node.value, value, text);
  }
});

test("parsePromql() reports the position and the reason of an error", () => {
  const cases: [string, RegExp][] = [
    ["", /1:1: found the end of the query, expected an expression/],
    ["1 +\n  rate(up)", /2:8: argument 1 of rate\(\) is an instant vector, expected a range/],
    ["round()", /has 0 arguments, expected 1 or 2/],
    ["ratte(a[1m])", /did you mean rate\?/],
    ["constructor(a)", /unknown function/],
    ["http.requests", /1:5: unexpected character "."; quote/],
    ['{a=~".*"}', /needs a name or a matcher/],
    ['a{"b"}', /name is set both/],
    ['a{b="c}', /1:5: unterminated string/],
    ['a{b=~"\\d"}', /unknown escape sequence/],
    ['a{b=~"(?=c)"}', /1:6: invalid regular expression/],
    ['"\\xff"', /valid UTF-8/],
    ["a[1m-60]", /0 seconds, expected 1ms to 292y/],
    ["a[1s1m]", /expected a number or a duration/],
    ["(a)[1m]", /range must follow an instant selector/],
    ["a offset 1m[1m]", /range must come before/],
    ["sum(a) offset 1m", /must follow a selector or a subquery/],
    ["a @ 1 @ 2", /set twice/],
    ["a @ 1e20", /Unix seconds/],
    ["1 > 2", /needs bool/],
    ["a + bool b", /bool must follow a comparison/],
    ["a or 1", /is a scalar, expected an instant vector/],
    ["a or on(x) group_left b", /group_left cannot be used/],
    ["a * on(x) group_left(x) b", /in both on and group_left/],
    ['count_values("", a)', /expected a label name/],
    ["histogram_sum(a)", /histogram_sum\(\) needs native histograms/],
    ["a </ 1", /needs native histograms/],
    ["limitk by (x) (1, a)", /limitk\(\) is experimental/],
    ["rate(a[1m] smoothed)", /smoothed is experimental/],
    ["a + fill(0) b", /fill is experimental/],
    ["(".repeat(300), /nested too deeply/],
    [`a${"+a".repeat(300)}`, /nested too deeply/],
    [`a[1${"+step()".repeat(300)}]`, /nested too deeply/],
    [",".repeat(10_001), /at most 10000 tokens/],
    ["a".repeat(200_000), /200000 characters/],
    ['a{b=~"(abcdefghijkl){1000}"}', /counting repetitions/],
  ];
  for (const [text, message] of cases) {
    assert.throws(() => parsePromql(text), { code: "INVALID_ARGUMENT", message });
  }
});

test("parseSelector() accepts quoted names and keywords, but no expression", () => {
  const matchers = parseSelector('{"a.b", "é"!="", on=~`(x\\.y|z)`,}');
  assert.deepEqual(
    matchers.map(({ name, operator, literals }) => [name, operator, literals]),
    [
      ["__name__", "=", ["a.b"]],
      ["é", "!=", [""]],
      ["on", "=~", ["x.y", "z"]],
    ],
  );
  assert.throws(() => parseSelector("a offset 1m"), /expected the end of the selector/);
});

test("parsePromqlDuration() needs whole numbers with descending units", () => {
  assert.equal(parsePromqlDuration("1d1m1ms"), 86_460_001);
  assert.equal(parsePromqlDuration("0"), 0);
  for (const text of ["", "5", "1.5h", "1m1h", "-1m", "300y"]) {
    assert.throws(() => parsePromqlDuration(text, "for"), /Invalid for .*expected a duration/);
  }
});
