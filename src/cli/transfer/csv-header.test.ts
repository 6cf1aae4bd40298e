import assert from "node:assert/strict";
import { test } from "node:test";
import { detectCsvHeader } from "./csv-header.ts";

const found = [
  ["a,b\n1,2\n", ",", 1, "a b"],
  ["a;b\n1,5;2,5\n2,5;3,5\n", ";", 1, "a b"],
  ["Sales 2024\n\na\tb\tc\n1\t2\t3\n4\t5\t6\n", "\t", 3, "a b c"],
  ["Exported by;Ann;;\nid;name;2023;2024\n1;x;5;6\n", ";", 2, "id name 2023 2024"],
  ["sep=|\na|b\n", "|", 2, "a b"],
  [",temp\n2024-01-01,21.5\n", ",", 1, "index temp"],
  [",a,index\nx,y,z\n", ",", 1, "_index a index"],
  [",Sales\nid,name\n1,Ann\n", ",", 2, "id name"],
  ["name\nAnn\n", ",", 1, "name"],
  ["Item;Price, EUR\nTea;12,50\nMilk;3,99\n", ";", 1, "Item Price, EUR"],
  ["Item\tPrice, EUR\nTea\t12,50\nMilk\t3,99\n", "\t", 1, "Item Price, EUR"],
  ["Item;Price, EUR\nTea;12,50\nMilk;3,99;x\n", ";", 1, "Item Price, EUR"],
  ["id|Last, First\n1|Doe, Ann\n", "|", 1, "id Last, First"],
  ["id\ta;b\n1\tx;y\n", "\t", 1, "id a;b"],
  ['c,"a;b"\n3,"1;2"\n', ",", 1, "c a;b"],
  ['c;"a,b"\nx;"y,z"\n', ";", 1, "c a,b"],
  ["id,tags\n1,a;b\n2,c;d\n3,e;f\n", ",", 1, "id tags"],
] as const;

test("detectCsvHeader() finds the separator and the names of the columns", () => {
  for (const [text, delimiter, line, names] of found) {
    const header = detectCsvHeader(text, {});
    assert.deepEqual(
      [header.delimiter, header.line, header.names.join(" ")],
      [delimiter, line, names],
    );
  }
});

test("detectCsvHeader() requires unique column names", () => {
  assert.throws(
    () => detectCsvHeader("1,Ann,2.5\n2,Bob,3.5\n", {}),
    /Line 1 has the value 1 where names/,
  );
  assert.throws(
    () => detectCsvHeader("id,,n\n1,2,3\n", {}),
    /Line 1 has no name for column 2: add it/,
  );
  assert.throws(() => detectCsvHeader("a,b,a\n1,2,3\n", {}), /Line 1 has two columns a/);
  assert.throws(
    () => detectCsvHeader("ann@x.org\nbob@x.org\n", {}),
    /has the value ann@x.org where/,
  );
  assert.throws(() => detectCsvHeader("", {}), /the input is empty/);
  const columns = ["id", "name"];
  const expected = { delimiter: ",", line: 0, names: columns, titles: 0 };
  assert.deepEqual(detectCsvHeader("1,Ann\n", { columns }), expected);
  assert.equal(detectCsvHeader("a,b,c\nx,y\nz,w\n", {}).line, 1);
  assert.equal(detectCsvHeader(",n\n0,5\n1,6\n", { columns }).line, 1);
  assert.equal(detectCsvHeader("a,Ann\nb,Bob\n", { columns }).line, 0);
  assert.equal(detectCsvHeader("a,n/a\nb,5\n", { columns }).line, 0);
});

test("detectCsvHeader() asks for the delimiter if two fit equally well", () => {
  const text = "name,a;b\nAnn,x;y\n";
  assert.throws(
    () => detectCsvHeader(text, {}),
    /a comma or a semicolon: pass --delimiter ',' or ';'/,
  );
  assert.deepEqual(detectCsvHeader(text, { delimiter: ";" }).names, ["name,a", "b"]);
});
