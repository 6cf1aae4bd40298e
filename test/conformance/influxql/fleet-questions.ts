/**
 * Queries over several series with equal timestamps. They cover how functions break ties, the order
 * of rows, missing values, and how casts and conditions treat types.
 */

const T0 = "'2020-01-01T00:00:00Z'";
const range = `time >= ${T0} AND time < '2020-01-01T00:10:00Z'`;
const fields = ["load", "jobs", "state", "up"];

function ties(): string[] {
  const groups = ["", " GROUP BY host", " GROUP BY region"];
  const made = fields.flatMap((field) => [
    `SELECT ${field} FROM node LIMIT 40`,
    `SELECT ${field} FROM node ORDER BY time DESC LIMIT 40`,
    `SELECT first(${field}), last(${field}) FROM node WHERE ${range} GROUP BY time(1m)`,
    `SELECT first(${field}), host FROM node`,
    `SELECT last(${field}), up FROM node WHERE time < '2020-01-01T00:05:00Z'`,
    ...groups.flatMap((group) => [
      `SELECT first(${field}) FROM node${group}`,
      `SELECT last(${field}) FROM node WHERE time < '2020-01-01T00:07:35Z'${group}`,
      `SELECT first(${field}) FROM node WHERE time > '2020-01-01T00:02:35Z'${group}`,
    ]),
  ]);
  return [
    ...made,
    ...fields.flatMap((field) => [
      `SELECT mode(${field}) FROM node`,
      `SELECT mode(${field}) FROM node WHERE ${range} GROUP BY time(2m), region`,
    ]),
    ...[10, 50, 90, 99].flatMap((percent) => [
      `SELECT percentile(jobs, ${percent}) FROM node`,
      `SELECT percentile(jobs, ${percent}), host FROM node WHERE ${range} GROUP BY time(3m)`,
      `SELECT percentile(jobs, ${percent}), load FROM node GROUP BY region ORDER BY time DESC`,
    ]),
    "SELECT first(*) FROM node WHERE time > '2020-01-01T00:04:15Z'",
    "SELECT sample(load, 1000), host FROM node WHERE time < '2020-01-01T00:01:00Z'",
    "SELECT x FROM (SELECT jobs AS x FROM node GROUP BY host) LIMIT 40",
    "SELECT * FROM (SELECT jobs AS x FROM node GROUP BY host) LIMIT 40",
    "SELECT x, host FROM (SELECT jobs AS x, host FROM node) LIMIT 40",
    "SELECT difference(x) FROM (SELECT abs(jobs) AS x FROM node GROUP BY host) LIMIT 20",
    "SELECT difference(x) FROM (SELECT last(jobs) AS x FROM node GROUP BY host)",
    "SELECT x FROM (SELECT jobs AS x FROM node) OFFSET 190",
    "SELECT * FROM (SELECT max(jobs) FROM node GROUP BY host, missing)",
    `SELECT max(x) FROM (SELECT max(jobs) AS x FROM node GROUP BY host) ` +
      `WHERE time >= '2020-01-01T00:01:30Z' AND time < '2020-01-01T00:06:00Z' GROUP BY time(1m)`,
  ];
}

function gaps(): string[] {
  const per = `FROM node WHERE host = 'a' AND ${range} GROUP BY time(15s)`;
  return ["7", "2.5", "previous", "none", "linear", "null"].flatMap((fill) => [
    `SELECT max(load), jobs, state, up ${per} fill(${fill}) LIMIT 20`,
    ...(fill === "none" || fill === "linear"
      ? []
      : [
          `SELECT load, state, up, missing FROM node WHERE host = 'a' LIMIT 20 fill(${fill})`,
          `SELECT load, state, up, missing FROM node GROUP BY host fill(${fill}) LIMIT 9`,
        ]),
  ]);
}

function types(): string[] {
  const operands = ["up", "jobs", "load", "state", "1", "1.5", "true", "1s"];
  const bits = operands.flatMap((right) =>
    ["&", "|", "^", "+"].map((operator) => `SELECT up ${operator} ${right} FROM node LIMIT 9`),
  );
  const conditions = [
    "load::integer = 12",
    "jobs::float / 2 = 1.5",
    "jobs / 2 = 1",
    "jobs / 2 = 1.5",
    "jobs % 0 = 0",
    "jobs & 1.0 = 1",
    "load & 1 = 1",
    "jobs < 10s",
    "host::tag = 'a'",
    "host::field = 'a'",
    "host::string = 'a'",
    "state::string = 'ok'",
    "jobs::tag = ''",
    "up = false",
    "up != true",
  ];
  const refused = ["mean", "spread", "non_negative_difference", "non_negative_derivative"];
  return [
    ...bits,
    ...conditions.map((condition) => `SELECT jobs FROM node WHERE ${condition} LIMIT 9`),
    ...refused.flatMap((name) => [
      `SELECT ${name}(state) FROM node`,
      `SELECT ${name}(up) FROM node`,
      `SELECT ${name}(state) FROM node WHERE host = 'none'`,
      `SELECT ${name}(jobs::string) FROM node`,
    ]),
    "SELECT top(state, host, 2) FROM node",
    "SELECT bottom(up, host, 2) FROM node",
    "SELECT top(up, 2) FROM node",
    "SELECT jobs * 1s, load + 1s FROM node LIMIT 2",
    "SELECT host::field, jobs FROM node LIMIT 2",
    "SELECT 0.5 & 2 FROM node",
    ...["jobs", "load", "state"].flatMap((field) => [
      `SELECT ${field} & 9223372036854775808 FROM node`,
      `SELECT 9223372036854775808 * ${field} FROM node LIMIT 2`,
    ]),
    "SELECT load + (0.5 | 2) FROM node",
  ];
}

/** Returns queries that read from subqueries. */
function nested(): string[] {
  const windows = `FROM node WHERE ${range} GROUP BY time(5s)`;
  const perHost = `FROM node WHERE ${range} GROUP BY time(2m), host`;
  const fills = ["", " fill(null)", " fill(0)", " fill(previous)", " fill(linear)"];
  return [
    ...fills.flatMap((fill) => [
      `SELECT count(x), sum(x) FROM (SELECT count(jobs) AS x ${windows}${fill})`,
      `SELECT x, y FROM (SELECT count(jobs) AS x, sum(load) AS y ${windows}${fill}) LIMIT 20`,
      `SELECT difference(x) FROM (SELECT max(jobs) AS x ${windows}${fill}) LIMIT 20`,
    ]),
    `SELECT mean(x) FROM (SELECT count(jobs) AS x ${windows}) WHERE ${range} GROUP BY time(1m)`,
    `SELECT x, host FROM (SELECT max(jobs) AS x ${perHost}) ORDER BY time DESC`,
    `SELECT * FROM (SELECT mean(load) ${perHost}) ORDER BY time DESC`,
    "SELECT x, host FROM (SELECT max(jobs) AS x FROM node GROUP BY host) ORDER BY time DESC",
    "SELECT * FROM (SELECT count(jobs), mean(load) FROM node GROUP BY host) ORDER BY time DESC",
  ];
}

function descending(): string[] {
  return ["jobs", "state", "up"].flatMap((field) => [
    `SELECT distinct(${field}) FROM node ORDER BY time DESC`,
    `SELECT distinct(${field}) FROM node WHERE ${range} GROUP BY time(3m) ORDER BY time DESC`,
    `SELECT count(distinct(${field})) FROM node GROUP BY host ORDER BY time DESC`,
  ]);
}

/** Returns queries with valid and invalid time literals in their conditions. */
function times(): string[] {
  const texts = [
    "2020-01-01",
    "2020-1-01",
    "2020-01-01 00:00",
    "2020-01-01  0:00:05.5",
    "2020-01-01 00:00:0",
    "2020-01-01 00:00:00Z",
    "2020-01-01T00:00:00",
    "2020-01-01T00:00:05,5Z",
    "2020-01-01T00:00:00.1234567891Z",
    "2020-01-01T00:00:00+01:00",
    "2020-02-30",
    "0001-01-01",
    "9999-12-31",
    "1677-09-21T00:12:43.145224194Z",
    "2262-04-11T23:47:16.854775807Z",
    "text",
  ].map((text) => `'${text}'`);
  const numbers = ["-9223372036854775808", "9223372036854775808", "1h / 0"];
  const sums = [`${T0} * 2`, "now() * 2", `5s + ${T0}`, `${T0} - 5`];
  return [
    ...[...texts, ...numbers, ...sums].map(
      (time) => `SELECT jobs FROM node WHERE time >= ${time} LIMIT 2`,
    ),
    "SELECT jobs FROM node WHERE time <= '2262-04-11T23:47:16.854775806Z' LIMIT 2",
    "SELECT jobs FROM node WHERE time <= 9223372036854775807 LIMIT 2",
    "SELECT jobs FROM node WHERE jobs > now() - 1h",
    "SELECT x FROM (SELECT jobs AS x FROM node LIMIT 2) WHERE missing = ''",
    "SELECT jobs FROM node/a/",
  ];
}

function shows(): string[] {
  const of = ["SERIES", "MEASUREMENT", "TAG KEY", "FIELD KEY"].map((what) => `SHOW ${what}`);
  const counted = [...of, "SHOW TAG VALUES"].flatMap((show) => {
    const key = show === "SHOW TAG VALUES" ? " WITH KEY IN (host, region)" : "";
    return [
      "GROUP BY region",
      "GROUP BY *",
      "GROUP BY /ho/, missing",
      "OFFSET 1",
      "WHERE jobs > 5",
    ].map((rest) => `${show} EXACT CARDINALITY${key} ${rest}`);
  });
  const conditions = [
    "host = 'a'",
    "host != 'a'",
    "host != 'none'",
    "host !~ /a/",
    "host =~ /a/ AND region = 'us'",
    "missing != 'a'",
    "'a' = host",
    "host = 5",
    "host > 'a'",
  ];
  return [
    ...counted,
    ...conditions.map((condition) => `SHOW MEASUREMENTS WHERE ${condition}`),
    "SHOW SERIES CARDINALITY LIMIT 1",
    "SHOW SERIES EXACT CARDINALITY GROUP BY 5",
    "SHOW SERIES WHERE jobs = 5",
    "DROP SERIES FROM missing WHERE host",
    "EXPLAIN SELECT missing FROM node",
    "EXPLAIN SELECT mean(load) FROM node WHERE time < '2020-01-01T00:05:00Z'",
  ];
}

export function fleetQueries(): string[] {
  return [...ties(), ...gaps(), ...types(), ...nested(), ...descending(), ...times(), ...shows()];
}
