import assert from "node:assert/strict";
import { test } from "node:test";
import { printExtendedJson } from "../../bson/extended-json.ts";
import type { ColumnType } from "./csv-columns.ts";
import { openCsvSource } from "./csv-source.ts";
import type { CsvOptions } from "./csv-source.ts";

/** Reads a table and returns one line for each row and each summary note. */
async function read(text: string, options: Partial<CsvOptions> = {}): Promise<string> {
  const notes: string[] = [];
  const lines: string[] = [];
  async function* parts(): AsyncGenerator<string> {
    yield text;
  }
  const note = (told: string): void => void notes.push(told);
  const source = await openCsvSource(parts, { note, ...options });
  for await (const rows of source.read(() => {})) {
    for (const row of rows) {
      lines.push("reason" in row ? `${row.line}: ${row.reason}` : printExtendedJson(row.document));
    }
  }
  const reasons = [...source.columns.values()].flatMap(({ reason }) => reason ?? []);
  return [...notes, ...source.hints, ...reasons, ...lines].join("\n");
}

const clean = "id,price,on,ok\n1,12.5,2024-01-31,true\n2,1234.75,2024-02-01,false\n";
const result = [
  '{"id":1,"price":12.5,"on":{"$date":"2024-01-31T00:00:00Z"},"ok":true}',
  '{"id":2,"price":1234.75,"on":{"$date":"2024-02-01T00:00:00Z"},"ok":false}',
].join("\n");

const spellings = {
  "a decimal comma, points and dots":
    "id;price;on;ok\n1;12,5;31.01.2024;TRUE\n2;1.234,75;01.02.2024;False",
  "dates of Americans": 'id,price,on,ok\n1,12.5,1/31/2024,true\n2,"1,234.75",2/1/2024,false',
  "tabs and quotes":
    '"id"\t"price"\t"on"\t"ok"\r1\t"12.5"\t2024/01/31\ttrue\r2\t1234.75\t2024/02/01\tfalse',
  "a line for Excel": `sep=,\r\n${clean}`,
  "empty rows and columns":
    "id,price,on,ok,\n1,12.5,2024-01-31,true,\n,,,,\n2,1234.75,2024-02-01,false,\n,,,,",
};

test("openCsvSource() reads different CSV dialects", async () => {
  assert.equal(await read(clean), result);
  for (const [name, text] of Object.entries(spellings))
    assert.equal(await read(text), result, name);
  const titled = await read(`Sales,,,\n\n${clean}`);
  const note = "The names of the columns are in line 3; 1 line above it is left out";
  assert.equal(titled, `${note}\n${result}`);
});

test("openCsvSource() rejects malformed rows with their line numbers", async () => {
  const rows = "id,n\nEUR,EUR\n1,5\n2,6\n3,n/a\nx,7,8\nTotal,18\n4\n5,9\n6,9\n7,9\n8,1\n9,1";
  const found = await read(rows);
  assert.match(found, /^EUR in line 2 is not of type integer; see --types 'id=integer'/);
  assert.match(found, /\n6: 8 is in column 3.*\n.*"Total"/);
  assert.match(found, /\n8: it has 1 cell, and the header 2\n/);
  assert.match(found, /\n\{"id":"3","n":"n\/a"\}\n/);
});

test("openCsvSource() reports ambiguous columns", async () => {
  const dates = "id,on\n1,01/02/2024\n";
  assert.match(await read(dates), /^01\/02\/2024 in line 2 can be read in two ways; see --dates/);
  assert.match(await read(dates, { dates: "dmy" }), /"2024-02-01T/);
  assert.match(await read("id;n\n1;1.234"), /read in two ways; see --decimal/);
  assert.match(await read("id;n\n1;1.234", { decimal: "," }), /"n":1234\}/);
  assert.match(await read("id,w\n1,5 kg\n2,6 kg"), /^Column w is stored as text.*5 kg\n/);
  const types = new Map<string, ColumnType>([["date", "date"]]);
  assert.match(
    await read("id,date\n1,45322"),
    /^date has numbers. If 45322 is the day of a spreadsh/,
  );
  assert.match(
    await read("id,date\n1,45322", { types }),
    /^\{"id":1,"date":\{"\$date":"2024-01-31T/,
  );
});

test("openCsvSource() keeps codes, and texts that an apostrophe marks", async () => {
  const codes = await read("zip,note\n01234,'=1+1\n90210,'5\n10115,'tis\n");
  const lines = ['"01234","note":"=1+1"', '"90210","note":"5"', `"10115","note":"'tis"`];
  assert.equal(codes, lines.map((line) => `{"zip":${line}}`).join("\n"));
});

test("openCsvSource() reads what pandas and psql write", async () => {
  assert.equal(await read(",f\n0,1.5\n"), '{"index":0,"f":1.5}');
  const renamed = await read(",f\n0,1.5\n", { columns: ["id", "n"] });
  assert.equal(renamed, 'Line 1 has names, which --columns replaces\n{"id":0,"n":1.5}');
  assert.match(await read("id,ok\n1,t\n2,f\n"), /^ok is stored as text.*--types 'ok=boolean'\n/);
});

test("openCsvSource() reads a field with an empty name, and leaves out missing values", async () => {
  assert.equal(await read("id,'\n1,2\n"), '{"id":1,"":2}');
  const found = await read("id,n\n-,n/a\n1,2\n-,-\n", { missing: ["-", "n/a"] });
  assert.equal(found, '{}\n{"id":1,"n":2}\n{}');
});

test("openCsvSource() converts a column only if no cell loses anything", async () => {
  const texts = [
    ["1.10", "1.9"],
    ["192.168.100.200", "10.100.100.100"],
    ["612 345 678", "112"],
    ["3/25/65", "3/26/65"],
    ["31/01/2024", "01/31/2024"],
    ["2024-01-31T10:00:00.123456Z"],
    ["NA"],
    ["10²", "5"],
    ["[1.10]"],
    [...Array.from({ length: 3000 }, (_, at) => String(at)), "1-684"],
  ];
  for (const cells of texts) {
    const lines = (await read(`c\n${cells.join("\n")}\n`)).split("\n").slice(-cells.length);
    assert.deepEqual(
      lines,
      cells.map((c) => JSON.stringify({ c })),
    );
  }
  assert.match(await read('c\n"1.10"\n'), /\{"c":"1.10"\}$/);
  assert.match(await read("c\n3.99\n12.50\n"), /"\$numberDecimal":"12.50"/);
  assert.equal(await read("c\n5\nNA\n"), '{"c":5}\n{"c":"NA"}');
  assert.match(await read("c\n01.02.2024\n", { dates: "mdy" }), /2024-01-02T/);
  const exact = await read(`a,b,c\n 1 ,'5,""\n`, { isAllText: true });
  assert.equal(exact, `{"a":" 1 ","b":"'5","c":""}`);
});

test("openCsvSource() counts the date orders and decimal marks that it assumes", async () => {
  const cases: readonly (readonly [string, Partial<CsvOptions>, string])[] = [
    ["us,eu\n01/31/2024,01.02.2024\n", {}, "eu dayFirst"],
    ["a,b\n01/31/2024,01/02/2024\n", {}, "b monthFirst"],
    ["a\n01/31/2024\n01/02/2024\n", {}, ""],
    ["a\n01/31/2024\n01.02.2024\n", {}, "a monthFirst"],
    ["a,b\n01/31/2024,01/02/2024\n", { dates: "mdy" }, ""],
    ['ids,n\n"1,2",1\n5,2\n', {}, "ids decimalComma"],
    ['ids,n\n"1,2",1\n', { decimal: "," }, ""],
  ];
  for (const [text, options, expected] of cases) {
    const parts = async function* () {
      yield text;
    };
    const source = await openCsvSource(parts, { note: () => {}, ...options });
    const found: string[] = [];
    for await (const _ of source.read((name, what) => found.push(`${name} ${what}`)));
    assert.equal(found.join(), expected, text);
  }
  assert.match(await read("us,eu\n01/31/2024,01.02.2024\n"), /"eu":\{"\$date":"2024-02-01T/);
  assert.match(await read("us,eu\n01/31/2024,01-02-2024\n"), /^01-02-2024 .* in two ways/);
});

test("a second header never puts values under the wrong names", async () => {
  const twice = await read("a,b\n1,2\na,b\n3,4");
  assert.equal(twice, 'Left out: 1 row with the header\n{"a":1,"b":2}\n{"a":3,"b":4}');
  for (const text of ["a,b\n1,2\nb,a\n3,4", "a,b\n1,2\na,c\n3,4", "a,b\nx,y\nb,a\nz,w"]) {
    await assert.rejects(read(text), /Line 3 is the header of a table with other columns/);
  }
  const renamed = "time,x\n1700000000,1\nts,w\n1700000001,2";
  await assert.rejects(read(renamed, { isSeries: true }), /Line 3 is the header/);
  assert.match(await read("name,value\ncity,Rome\nname,Ann\nage,x"), /"name":"name"/);
});

test("a second header is recognized in another letter case, and by a time column", async () => {
  const twice = await read("a,b\n1,2\nA,B\n3,4");
  assert.equal(twice, 'Left out: 1 row with the header\n{"a":1,"b":2}\n{"a":3,"b":4}');
  for (const text of [
    "name,city\nAnn,Rome\nCity,Name\nParis,Cy",
    "id,name\n1,Ann\nID,Town\n2,Rome",
    "t,T\n1,2\nT,t\n3,4",
    "time,hum,temp\n2024-01-01,50,1\nTime,Temp,Hum\n2024-01-02,3,52",
    "time,hum,temp\n2024-01-01,50,1\ntimestamp,temperature,humidity\n2024-01-02,3,52",
  ]) {
    await assert.rejects(read(text), /Line 3 is the header of a table with other columns/, text);
  }
});

test("a row of words is a document, with a warning if it may be a header", async () => {
  for (const [text, warns] of [
    ["who,math,art\nAnn,1,2\nBob,absent,sick\nCy,3,4", true],
    ["who,math,art\nAnn,1,2\nBob,absent,absent\nCy,3,4", false],
    ["who,math,art\nAnn,1,2\nBob,NA,-\nCy,3,4", false],
    ["who,math,art\nAnn,1,2\nCy,3,4\nBob,absent,sick", false],
    ["metric,count\nSum,1\nCount,unknown\nMean,3", false],
  ] as const) {
    const found = await read(text);
    assert.equal(found.match(/^\{/gm)?.length, 3, text);
    assert.equal(/^Warning: Line 3 /m.test(found), warns, text);
  }
});
