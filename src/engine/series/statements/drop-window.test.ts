import { testQueryResults } from "../../../../test/support/query-fixture.ts";

const week = 7 * 86_400;
const at = (seconds: number): string => `${seconds}000000000`;
const lines = [
  `m,h=a v=1 ${at(0)}`,
  `m,h=a v=2 ${at(week)}`,
  `m,h=b v=3 ${at(0)}`,
  `n v=4 ${at(0)}`,
];
const keys = (...all: readonly string[]): string =>
  `"series":[{"columns":["key"],"values":[${all.map((key) => `["${key}"]`).join(",")}]}]`;

testQueryResults("DROP SHARD", lines.join("\n"), [
  ["DROP SHARD 99", ""],
  ["SHOW SERIES", keys("m,h=a", "m,h=b", "n")],
  ["DROP SHARD 1", ""],
  ["SHOW SERIES", keys("m,h=a")],
  ["SHOW MEASUREMENTS", '"series":[{"name":"measurements","columns":["name"],"values":[["m"]]}]'],
  ["SELECT count(v) FROM m", '"series":[{"name":"m","columns":["time","count"],"values":[[0,1]]}]'],
]);
