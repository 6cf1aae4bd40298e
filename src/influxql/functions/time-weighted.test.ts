import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../test/support/query-fixture.ts";

const HOUR = 3.6e12;
const lines = [0, 1, 4].map((hour) => `m steady=100,rising=${hour * 10}i ${hour * HOUR}`);
const hourly = "GROUP BY time(1h)";

/** Each case has the column, the rest of the query, and the hour and value of each expected row. */
const cases = [
  ["time_weighted_integral(steady, 1h)", `WHERE time <= 4h ${hourly}`, "0:100 1:100 2:100 3:100"],
  ["time_weighted_integral(rising, 1h)", `WHERE time >= 2h AND time < 4h ${hourly}`, "2:25 3:35"],
  ["time_weighted_mean(rising)", `WHERE time < 3h ${hourly} ORDER BY time DESC`, "2:25 1:15 0:5"],
  ["time_weighted_mean(rising)", `WHERE time >= 3h AND time < 9h ${hourly}`, "3:35 4:40"],
  ["time_weighted_mean(rising)", "", "0:20"],
  ["time_weighted_integral(steady, 1h)", "WHERE time >= 2h AND time <= 3h", "2:100"],
  ["time_weighted_mean(steady)", "WHERE time > 5h", ""],
] as const;

test("time-weighted functions give each window its share of a gap", async () => {
  const { ask } = await openQueryFixture(lines.join("\n"));
  for (const [column, rest, expected] of cases) {
    const answer = await ask(`SELECT ${column} FROM m ${rest}`);
    const rows = Array.from(answer.matchAll(/\[(\d+),([\d.]+)\]/g), ([, time, value]) => {
      return `${Number(time) / HOUR}:${value}`;
    });
    assert.equal(rows.join(" "), expected, `${column} ${rest}: ${answer}`);
  }
  const tiny = "SELECT time_weighted_mean(steady) FROM m WHERE time < 4h GROUP BY time(1m)";
  const limited = await openQueryFixture(lines.join("\n"), undefined, { bucketsMax: 100 });
  assert.match(await limited.ask(tiny), /max-select-buckets limit exceeded/);
});
