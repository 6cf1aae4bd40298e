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
