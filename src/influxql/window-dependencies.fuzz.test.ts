/**
 * Tests that a seamless SELECT returns the same rows however its time range is split, and that
 * findAffectedWindows() finds every row that a point changes.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemorySelectData } from "../../test/support/influxql/memory-data.ts";
import { testSelectContext } from "../../test/support/influxql/select-testing.ts";
import { reportSeedOnFailure, seeds } from "../../test/support/torture.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import type { SelectStatement } from "./ast.ts";
import { executeSelect } from "./execute-select.ts";
import { parseQuery } from "./parse.ts";
import type { SelectContext } from "./result.ts";
import { findAffectedWindows } from "./analyze-select.ts";

const SECOND = 1_000_000_000n;
/** Times are in seconds. Windows last 10 seconds, and the points surround the start of a period. */
const FIRST = 3400;
const END = 3800;
const SHORT_GAP = 40n * SECOND;
const LONG_GAP = 1000n * SECOND;

const by = "GROUP BY time(10s), host";
/** These queries match a SELECT over all time, as long as no gap is too long. */
const likeWhole = [
  `difference(sum(v)), elapsed(max(v)) FROM m WHERE $ ${by}`,
  `moving_average(non_negative_derivative(mean(v)), 3) FROM m WHERE $ ${by} FILL(none)`,
  `max(v), other FROM m WHERE $ ${by} FILL(previous)`,
  `non_negative_difference(max(v)), min(v) FROM m WHERE $ ${by} FILL(previous)`,
  `difference(sum(v)), count(v) FROM m WHERE $ ${by} FILL(linear)`,
  `integral(v) FROM m WHERE $ ${by}`,
  `time_weighted_integral(v), time_weighted_mean(v) FROM m WHERE $ ${by}`,
  `sum(d) FROM (SELECT difference(v) AS d FROM m WHERE $ GROUP BY *) WHERE # ${by}`,
  `difference(max(s)) FROM (SELECT sum(v) AS s FROM m WHERE $ ${by} FILL(linear)) WHERE # ${by}`,
  `max(d) FROM (SELECT derivative(sum(v)) AS d FROM m WHERE $ ${by}) WHERE # GROUP BY time(20s)`,
];
/** These queries restart in each period, or have no rows before the first point. */
const others = [
  `cumulative_sum(sum(v)) FROM m WHERE $ ${by}`,
  `exponential_moving_average(mean(v), 2) FROM m WHERE $ ${by}`,
  `difference(count(v)) FROM m WHERE $ ${by}`,
  `moving_average(sum(v), 3), max(v) FROM m WHERE $ ${by} FILL(1)`,
];

function statementOf(text: string): SelectStatement {
  const range = `time >= ${FIRST}s AND time < ${END}s`;
  const [statement] = parseQuery(
    `SELECT ${text.replaceAll("$", "v > 1 AND #").replaceAll("#", range)}`,
  );
  assert.ok(statement?.kind === "select");
  return statement;
}

/** Formats each row that has a value as "seconds host values". */
async function rowsOf(statement: SelectStatement, context: SelectContext): Promise<string[]> {
  const lines: string[] = [];
  for await (const { tags, rows } of executeSelect(statement, context)) {
    for (const [time, ...values] of rows) {
      if (values.every((value) => value === null)) continue;
      const texts = values.map((each) => (typeof each === "number" ? +each.toFixed(6) + 0 : each));
      lines.push(`${(time as bigint) / SECOND} ${tags[0]?.[1] ?? ""} ${texts.join()}`);
    }
  }
  return lines.toSorted();
}

async function check(text: string, random: SeededRandom): Promise<void> {
  const statement = statementOf(text);
  const data = new MemorySelectData();
  data.addPolicy("db", "rp");
  const times = Array.from({ length: 30 }, () => FIRST + random.below(80) * 5);
  const write = (time: number): void => {
    const line = `m,host=${time % 3} v=${random.below(6)},other=${time} ${BigInt(time) * SECOND}`;
    data.write("db", "rp", line);
  };
  for (const time of times.slice(5)) write(time);
  const within = (from: number, to: number, gapNs: bigint): SelectContext => {
    const seamless = { from: BigInt(from) * SECOND, to: BigInt(to) * SECOND, gapNs };
    return { ...testSelectContext(data), seamless };
  };
  if (likeWhole.includes(text)) {
    const plain = await rowsOf(statement, testSelectContext(data));
    assert.deepEqual(await rowsOf(statement, within(FIRST, END, LONG_GAP)), plain, text);
  }
  const gapNs = random.below(2) === 0 ? SHORT_GAP : LONG_GAP;
  const whole = await rowsOf(statement, within(FIRST, END, gapNs));
  const pieces: string[] = [];
  for (let from = FIRST; from < END;) {
    const to = Math.min(END, from + 20 * (1 + random.below(4)));
    pieces.push(...(await rowsOf(statement, within(from, to, gapNs))));
    from = to;
  }
  assert.deepEqual(pieces.toSorted(), whole, text);

  const time = times[random.below(10)] ?? FIRST;
  write(time);
  const context = within(time - (time % 20), time - (time % 20) + 20, gapNs);
  const span = { start: context.seamless?.from ?? 0n, end: context.seamless?.to ?? 0n };
  const groups = [{ name: "m", tags: [["host", String(time % 3)] as const] }];
  const [reached = span] = (await findAffectedWindows(statement, context, { span, groups })).spans;
  const isOutside = (row: string): boolean => {
    const at = BigInt(Number.parseInt(row)) * SECOND;
    return at < reached.start || at >= reached.end;
  };
  const after = await rowsOf(statement, within(FIRST, END, gapNs));
  assert.deepEqual(after.filter(isOutside), whole.filter(isOutside), text);
}

test("a seamless SELECT does not depend on its spans, and findAffectedWindows() misses no change", async () => {
  for (const seed of seeds(3, 100)) {
    const random = new SeededRandom(seed);
    for (const text of [...likeWhole, ...others])
      await reportSeedOnFailure(seed, () => check(text, random));
  }
});
