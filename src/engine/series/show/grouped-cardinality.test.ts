import { testQueryResults } from "../../../../test/support/query-fixture.ts";

const lines = ["m,host=a x=1 1", "m,host=b,dc=b x=1 1", "m,dc=c y=1 1", "n,rack=1 z=1 1"];

/** Returns the name, tag values and count of each group. */
function tables(...groups: readonly [name: string, tags: object, count: number][]): string {
  const series = groups.map(([name, tags, count]) => ({
    ...(name === "" ? {} : { name }),
    tags,
    columns: ["count"],
    values: [[count]],
  }));
  return `"series":${JSON.stringify(series)}`;
}

testQueryResults("SHOW CARDINALITY GROUP BY", lines.join("\n"), [
  [
    "SHOW SERIES EXACT CARDINALITY GROUP BY /o/",
    tables(
      ["m", { host: "" }, 1],
      ["m", { host: "a" }, 1],
      ["m", { host: "b" }, 1],
      ["n", { host: "" }, 1],
    ),
  ],
  ["SHOW MEASUREMENT CARDINALITY GROUP BY missing", tables(["", { missing: "" }, 2])],
  [
    "SHOW TAG KEY CARDINALITY FROM m GROUP BY host",
    tables(["m", { host: "" }, 1], ["m", { host: "a" }, 1], ["m", { host: "b" }, 2]),
  ],
  [
    "SHOW TAG VALUES CARDINALITY FROM m WITH KEY =~ /./ GROUP BY host",
    tables(["m", { host: "" }, 1], ["m", { host: "a" }, 1], ["m", { host: "b" }, 1]),
  ],
  [
    "SHOW FIELD KEY CARDINALITY FROM m WHERE dc = 'c' GROUP BY *",
    tables(["m", { dc: "c", host: "" }, 2]),
  ],
  ["SHOW SERIES CARDINALITY GROUP BY host LIMIT 1 OFFSET 1", ""],
]);
