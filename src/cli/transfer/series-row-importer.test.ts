import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { influxServer } from "../../../test/support/influx-server.ts";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import type { ImportCheckpoint } from "./checkpoint.ts";
import { importRows } from "./import-rows.ts";
import type { RowImportFlags } from "./import-rows.ts";

async function importer(t: TestContext) {
  const { server: http, post } = await influxServer();
  const server = await http.listen({ host: "127.0.0.1", port: 0 });
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-points-"));
  t.after(() => http.close().then(() => rmSync(folder, { recursive: true })));
  const write = (text: string, given: RowImportFlags = {}, checkpoint?: ImportCheckpoint) => {
    const source = { file: join(folder, "rows"), given: { server, series: "new.a b", ...given } };
    writeFileSync(source.file, text);
    const format = text.startsWith("{") ? "ndjson" : "csv";
    return runAndSummarize((tally) => importRows(format, source, tally), checkpoint);
  };
  const query = (q: string) => post(`/query?db=new&epoch=ns&q=${encodeURIComponent(q)}`, "");
  return { write, query, post };
}

test("SeriesRowImporter keeps the existing types of a measurement, and stores text as tags", async (t) => {
  const { write, query } = await importer(t);
  const time = "1970-01-01T00:00:00.000000007Z";
  const first = await write(`{"time":"${time}","room":"a,b","temp":21.5,"count":3}`);
  const columns = "room tag, temp float, count integer";
  assert.equal(first, `Time: time; columns: ${columns}\n1 item written\n`);
  const second = await write("Time,temp\n1700000000,21\n45000,21");
  assert.match(second, /\n1 item written, 1 refused\nLine 3: Time is 45000, which is no time: /);
  const third = await write(`{"time":"${time}","temp":1,"count":2.5}`);
  assert.match(third, /Line 1: count is 2.5, and the field has the type integer; --types/);
  const found = await query('SELECT * FROM "a b"');
  assert.match(found, /\[\[7,3,"a,b",21.5\],\[1700000000000000000,null,null,21\]\]/);
  const same = await write(`time,temp\n${time},1\n${time},2\n${time},3`);
  assert.match(same, /\n1 item written, 2 refused\nLine 2: line 3 replaces it: same time and t/);
  const joined = await write(`time,temp,count\n${time},4,\n${time},,5\n${time},4,`);
  assert.match(joined, /\n2 rows are merged.*\n1 existing point gets different values\n/);
  assert.match(joined, /\n1 item written\n$/);
  assert.match(await query("SELECT * FROM /a/"), /\[7,5,null,4\]/);
  await assert.rejects(write("n\n1"), /No column is called time: say --time with one of n/);
});

test("an import stops before it writes if a field was meant as a tag", async (t) => {
  const { write, query } = await importer(t);
  const rows = [1, 2].flatMap((sensor) => {
    return Array.from({ length: 500 }, (_, at) => `${1_700_000_000 + at},${sensor},${at}.5`);
  });
  const text = `time,sensor,temp\n${rows.join("\n")}`;
  for (const dryRun of [true, false]) {
    await assert.rejects(write(text, { dryRun }), /500 rows would be .* --types sensor=tag /);
  }
  assert.doesNotMatch(await query("SHOW DATABASES"), /new/);
  const last = await write(text, { types: "sensor=integer", dryRun: true });
  assert.match(last, /\n500 items written, 500 refused\n/);
  assert.match(await write(text, { types: "sensor=tag" }), /\n1000 items written\n$/);
  assert.match(await query('SELECT count(temp) FROM "a b"'), /,1000\]/);
});

test("an import adds the time of day in the zone of --tz", async (t) => {
  const { write, query } = await importer(t);
  await write("date,time,v\n2024-03-31,12:00,1", { tz: "Europe/Berlin" });
  assert.match(await query('SELECT v FROM "a b"'), new RegExp(`${Date.UTC(2024, 2, 31, 10)}0{6}`));
});

test("an import keeps fractions of Unix time and the nanoseconds of JSON dates", async (t) => {
  const { write, query } = await importer(t);
  await write("time,v\n1706695200.5,1\n1706695201.0,2\n1706695202500.25,3");
  await write("time;v\n1706695203,123456789;4");
  await write('{"time":1706695204.123456789,"v":5}');
  await write('{"time":{"$date":"2024-01-31T11:00:05.123456+01:00"},"v":6}');
  assert.match(await write("time,v\n1706695206.0000000019,7"), /truncated to nanoseconds/);
  const times = (await query('SELECT v FROM "a b"')).match(/(?<=170669520)\d+/g);
  const expected = "0500000000 1000000000 2500250000 3123456789 4123456789 5123456000 6000000001";
  assert.equal(times?.join(" "), expected);
});

test("an import writes unsigned fields", async (t) => {
  const { write, query } = await importer(t);
  const max = "18446744073709551615";
  await write(`time,a,b\n1700000000,${max},7\n1700000001,5,8`, { types: "b=unsigned" });
  await write(`{"time":1700000002,"c":5}\n{"time":1700000003,"c":18446744073709550000}`);
  assert.match(await write(`time,b\n1700000004,${max}\n1700000005,-1`), /1 item written, 1 ref/);
  assert.equal((await query("SHOW FIELD KEYS")).match(/"unsigned"/g)?.length, 3);
  const found = await query('SELECT * FROM "a b"');
  assert.match(found, new RegExp(`,${max},7,null.*,18446744073709550000\\].*,null,${max},null`));
});

test("a dry run of rows predicts the types of each shard group", async (t) => {
  const { write, post } = await importer(t);
  await write("time,v\n1700000000,1.5");
  await post("/write?db=new&precision=s", 'a\\ b v="off" 1600000000');
  const text = "time,v\n1600000001,2\n1600000001,3\n1700000001,4";
  const predicted = await write(text, { dryRun: true });
  assert.match(predicted, /\n1 item written, 2 refused\nLine 2: field type conflict/);
  assert.equal(await write(text), predicted);
});

test("a resumed import counts only the rows that the interrupted run has left", async (t) => {
  const { write } = await importer(t);
  const text = "time,v\n1700000000,1.5\n1700000000,2.5\n1700000001,3.5\n1700000002,4.5";
  const checkpoint = { markOf: () => "2", reach: () => {} };
  assert.match(await write(text, {}, checkpoint), /\n2 items written\n$/);
});

/** Imports a table into a new database, and returns its points as sorted lines of CSV. */
async function imported(t: TestContext, text: string, given: RowImportFlags = {}) {
  const { write, post } = await importer(t);
  const summary = await write(text, { series: "new.m", ...given });
  assert.doesNotMatch(summary, /refused/);
  const q = encodeURIComponent("SELECT * FROM m GROUP BY *");
  const csv = await post(`/query?db=new&epoch=s&q=${q}`, "", { accept: "text/csv" });
  return { summary, write, rows: csv.replace("200 ", "").trim().split("\n") };
}

test("the order of the rows decides the times in the hour that occurs twice", async (t) => {
  const midnight = Date.UTC(2024, 9, 27) / 1000;
  const check = async (minutes: readonly number[], arrange: (rows: string[]) => string[]) => {
    const rows = minutes.flatMap((minute) => {
      const local = new Date((midnight + minute * 60 + (minute < 60 ? 7200 : 3600)) * 1000);
      return ["a", "b"].map((room) => `${room},${local.toISOString().slice(0, 16)},${minute}`);
    });
    const text = ["room,time,v", ...arrange(rows)].join("\n");
    const found = await imported(t, text, { tz: "Europe/Berlin" });
    const expected = ["a", "b"].flatMap((room) => {
      return minutes.map((minute) => `m,room=${room},${midnight + minute * 60},${minute}`);
    });
    assert.deepEqual(found.rows.slice(1), expected);
    assert.match(found.summary, /the order of the rows decides/);
  };
  const grouped = (rows: string[]) =>
    ["a", "b"].flatMap((room) => rows.filter(([first]) => first === room));
  for (const minutes of [
    [-30, 0, 30, 60, 90, 120],
    [-60, 0, 60, 120],
    [0, 30, 60, 90],
  ]) {
    await check(minutes, (rows) => rows);
    await check(minutes, (rows) => rows.toReversed());
    await check(minutes, grouped);
  }
});

test("units and words do not turn readings into text", async (t) => {
  const lines = [
    "time;temp;hum;size;room",
    "1700000000;21,5 °C;45%;900 MiB;12A",
    "1700000001;unavailable;unknown;1,2 GiB;14A",
  ];
  const { rows, write, summary } = await imported(t, lines.join("\n"));
  assert.deepEqual(rows, [
    "name,tags,time,hum,hum_text,size,temp,temp_text",
    "m,room=12A,1700000000,45,,900 MiB,21.5,",
    'm,room=14A,1700000001,,unknown,"1,2 GiB",,unavailable',
  ]);
  assert.match(summary, /temp: 1 value, 21,5 °C: stored as a number without the unit/);
  const again = await write("time,temp,hum\n1700000002,-3°C,ERR", { series: "new.m" });
  assert.match(again, /\n1 item written\n/);
  const scaled = await imported(t, "time,v,w\n1700000000,900,1.5\n1700000001,1.2k,1e3");
  assert.deepEqual(scaled.rows.slice(1), ["m,,1700000000,900,1.5", "m,,1700000001,1.2k,1000"]);
  const plain = await imported(t, "time,v\n1700000000,unavailable\n1700000001,1.5");
  assert.deepEqual(plain.rows.slice(1), ["m,,1700000000,,unavailable", "m,,1700000001,1.5,"]);
});

test("the CSV of InfluxDB 1 is imported with its tags", async (t) => {
  const lines = [
    "name,tags,time,v",
    String.raw`m,"host=a\ b,rack=1",1700000000000000000,1.5`,
    "",
    "name,tags,time,w",
    'other,"host=,rack=2",1700000000000000000,2',
  ];
  assert.deepEqual((await imported(t, lines.join("\n"))).rows.slice(1), [
    'm,"name=other,rack=2",1700000000,,2',
    String.raw`m,"host=a\ b,rack=1",1700000000,1.5,`,
  ]);
  const foreign = await imported(t, 'name,tags,time,v\nm,"red,big",1700000000,1');
  assert.match(foreign.summary, /name tag, tags tag/);
});

test("the annotated CSV of InfluxDB 2 is imported with its types", async (t) => {
  const time = "2023-11-14T22:13:20Z";
  const table = (type: string, field: string, value: string) => [
    "#group,false,false,true,true,false,false,true,true,true",
    `#datatype,string,long,dateTime:RFC3339,dateTime:RFC3339,dateTime:RFC3339,${type},string,string,string`,
    "#default,_result,,,,,,,,",
    ",result,table,_start,_stop,_time,_value,_field,_measurement,rack",
    `,,0,${time},${time},${time},${value},${field},m,7`,
    "",
  ];
  const lines = [table("double", "v", "1"), table("string", "s", "NA"), table("long", "n", "3")];
  const { rows, summary, write } = await imported(t, lines.flat().join("\r\n"));
  assert.deepEqual(rows, ["name,tags,time,n,s,v", "m,rack=7,1700000000,3,NA,1"]);
  assert.match(summary, /v float, rack tag, s string, n integer/);
  const bare = await imported(t, table("", "v", "1.5").slice(3).join("\n"));
  assert.deepEqual(bare.rows.slice(1), ["m,rack=7,1700000000,1.5"]);
  const written = await imported(
    t,
    `#datatype measurement,tag,double,dateTime\nm,id,v,time\nm,7,1,${time}`,
  );
  assert.deepEqual(written.rows.slice(1), ["m,id=7,1700000000,1"]);
  const cut = [
    ...table("double", "v", "1"),
    "#datatype,string,string",
    ",error,reference",
    ",timeout,",
  ];
  assert.match(await write(cut.join("\n")).catch(String), /the export ends with an error: timeout/);
});

/** Returns a table with a time and the column `v`. */
function columnOf(cells: readonly string[]): string {
  return ["time;v", ...cells.map((cell, at) => `${1_700_000_000 + at};${cell}`)].join("\n");
}

test("cells among numbers that are no numbers go to a field of their own", async (t) => {
  const odd = ["2024-02-01T07:00:00+01:00", "192.168.100.200", "<0.1", "#DIV/0!", "Inf", "(5)"];
  odd.push("true", "5 min", "007", "[1]");
  const numbers = ["21.5", "21.50", "22", "23"];
  const { rows } = await imported(t, columnOf([...numbers, ...odd]));
  assert.deepEqual(
    rows.map((row) => row.replace(/^m,,\d+,/, "")),
    ["name,tags,time,v,v_text", "21.5,", "21.5,", "22,", "23,", ...odd.map((cell) => `,${cell}`)],
  );
});

test("a column of points is a field if it has amounts, and a tag if it has labels", async (t) => {
  const { write } = await importer(t);
  const cases = [
    [["1\u00a0200", "950", "15\u00a0000"], "integer"],
    [["1 200", "1 300"], "integer"],
    [["1.9", "1.10"], "float"],
    [["1", "2", "E-5"], "integer"],
    [["612 345 678", "612 345 679"], "tag"],
    [["01234", "12345", "54321"], "tag"],
    [["a1", "b2", "7"], "tag"],
    [["192.168.100.200", "192.168.100.201"], "tag"],
  ] as const;
  for (const [cells, type] of cases) {
    const summary = await write(columnOf(cells), { series: "new.m", dryRun: true });
    assert.match(summary, new RegExp(`columns: v ${type}`), cells.join());
    assert.equal(summary.includes("as in --types 'v=text'"), type === "tag");
  }
});

test("fields of InfluxDB 2 keep their types if measurements declare them differently", async (t) => {
  const table = (type: string, row: string) => [
    `#datatype,string,long,dateTime:RFC3339,${type},string,string`,
    ",result,table,_time,_value,_field,_measurement",
    `,,0,2023-11-14T22:13:20Z,${row}`,
  ];
  const lines = [
    table("string", "on,v,door"),
    table("double", "21.5,v,temp"),
    table("boolean", "true,v,lock"),
    table("unsignedLong", "5,n,m"),
  ];
  const { rows, summary } = await imported(t, lines.flat().join("\n"));
  assert.match(summary, /v_text string, _measurement tag, v float, v_boolean boolean, n unsigned/);
  assert.deepEqual(rows.slice(1).toSorted(), [
    "m,,1700000000,5,,,",
    "m,_measurement=door,1700000000,,,,on",
    "m,_measurement=lock,1700000000,,,true,",
    "m,_measurement=temp,1700000000,,21.5,,",
  ]);
});

test("the CSV of InfluxDB 1 is distinguished from an ordinary table, and its fields from its tags", async (t) => {
  const { write } = await importer(t);
  const ns = "1700000000000000000";
  const cases = [
    [`name,time,host,x\nm,${ns},a,1.5`, "host tag, x float"],
    [`name,time,x\nm,${ns},1.5\nname,time,w\nm3,${ns},9.5`, "x float, name tag, w float"],
    [`name,time,x\nm,${ns},1.5\nbath,${ns},2.5`, "name tag, x float"],
    ["name,time,x\nm,2024-01-31T10:00:00Z,1.5", "name tag, x float"],
    [`name,tags,time,s\nm,room=a,${ns},on`, "room tag, s string"],
    [`name,tags,time,room,x\nm,,${ns},a,1.5`, "room tag, x float"],
  ] as const;
  for (const [text, columns] of cases) {
    const summary = await write(text, { series: "new.m", dryRun: true });
    assert.equal(/columns: (.*)/.exec(summary)?.[1], columns, text);
  }
});

test("labels that look like readings stay text in points", async (t) => {
  const { write } = await importer(t);
  const many = Array.from({ length: 501 }, (_, at) => `${at}.5`).join("|");
  const cases = [
    ["zip", "1234 AB|5678 AB", "tag"],
    ["street", "12 Broadway|14 Broadway", "tag"],
    ["address1", "12 A|14 A", "tag"],
    ["week", "2024.9|2024.10", "tag"],
    ["app", "1.9|1.10|1.11|1.1", "tag"],
    ["tel", "555.1234|555.1230", "tag"],
    ["clause", "4.1|4.10|4.2", "string"],
    ["clause", "4.10|4.1|unknown", "string"],
    ["week", "1|2", "integer"],
    ["app", "45%|50%", "float"],
    ["sales_per_week", "12.50|3.99", "float"],
    ["microphone", "45.20|45.3", "float"],
    ["state", "21.5|21.50|unavailable", "float"],
    ["x", "21.5 °C|21.50 °C", "float"],
    ["x", "21.5|21.50|-3", "float"],
    ["x", "2.0|2.00|2.5", "float"],
    ["x", `1.50|${many}`, "float"],
    ["x", "12 bales|14 bales", "float"],
  ] as const;
  for (const [name, cells, type] of cases) {
    const rows = cells.split("|").map((cell, at) => `${1_700_000_000 + at},${cell},1`);
    const summary = await write([`time,${name},n`, ...rows].join("\n"), { dryRun: true });
    assert.match(summary, new RegExp(`columns: ${name} ${type}`), cells);
  }
});
