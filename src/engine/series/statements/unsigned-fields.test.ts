/** Unsigned fields, from line protocol through storage to queries. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { pointsToLineProtocol } from "../results/point-lines.ts";

const MAX = 2n ** 64n - 1n;
const HALF = 2n ** 63n;
const valuesIn = (answer: string): string => /"values":(.*)\}\]$/.exec(answer)?.[1] ?? answer;

const cases: readonly (readonly [string, string])[] = [
  ["SHOW FIELD KEYS FROM m", '[["u","unsigned"]]'],
  ["SELECT u FROM m", `[[1,17],[2,${MAX}],[3,${HALF}],[4,0]]`],
  ["SELECT max(u), min(u), spread(u), count(u) FROM m", `[[0,${MAX},0,${MAX},4]]`],
  [`SELECT sum(u) FROM m WHERE u < ${MAX}`, `[[0,${HALF + 17n}]]`],
  ["SELECT mean(u) FROM m", `[[0,${(2 ** 64 + 2 ** 63) / 4}]]`],
  [`SELECT u FROM m WHERE u = ${MAX - 1n}`, ""],
  [`SELECT u - 1, u / 2, u % 10 FROM m WHERE u = ${MAX}`, `[[2,${MAX - 1n},${HALF - 1n},5]]`],
  ["SELECT non_negative_difference(u) FROM m", `[[2,${MAX - 17n}]]`],
  ["SELECT derivative(u, 1ns) FROM m WHERE time > 2", `[[4,${-(2 ** 63)}]]`],
  ["SELECT u::integer FROM m", "[[1,17],[4,0]]"],
  ["SELECT top(u, 1) FROM (SELECT u FROM m)", `[[2,${MAX}]]`],
  ["SELECT * INTO copy FROM m", "[[0,4]]"],
  ["SELECT max(u) FROM copy", `[[2,${MAX}]]`],
  ["SELECT sum(u), min(u), max(u), mean(u) FROM many", "[[0,4950,0,99,49.5]]"],
];

test("unsigned fields keep all 64 bits in heads, chunks and blocks", async () => {
  const many = Array.from({ length: 100 }, (_, i) => `many u=${i}u ${i}`);
  const lines = ["m u=17u 1", `m u=${MAX}u 2`, `m u=${HALF}u 3`, "m u=0u 4", ...many];
  const { ask, models, shard } = await openQueryFixture(lines.join("\n"));
  const stages = [() => {}, () => models.storage.load(shard.tip), () => models.storage.seal()];
  for (const stage of stages) {
    await stage();
    for (const [text, expected] of cases) assert.equal(valuesIn(await ask(text)), expected, text);
  }
});

test("values outside of the range, and other types, are refused", async () => {
  const { writes } = await openQueryFixture("m u=1u 1");
  const refused = [
    [`m u=${MAX + 1n}u 2`, /unable to parse unsigned 18446744073709551616: .* out of range/],
    ["m u=-1u 2", /invalid number/],
    ["m u=1.5u 2", /invalid number/],
    ["m u=1i 2", /is type integer, already exists as type unsigned/],
  ] as const;
  for (const [line, expected] of refused) {
    const { message } = await writes.write({ database: "db", lines: Buffer.from(line) });
    assert.match(message ?? "", expected);
  }
});

test("pointsToLineProtocol() writes { unsigned }", () => {
  const line = (unsigned: number | bigint): string => {
    return pointsToLineProtocol([{ measurement: "m", fields: { u: { unsigned } } }]);
  };
  assert.deepEqual([line(17), line(MAX)], ["m u=17u", `m u=${MAX}u`]);
  for (const value of [-1, 1.5, MAX + 1n]) assert.throws(() => line(value), /Invalid field u/);
});
