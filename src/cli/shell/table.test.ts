import assert from "node:assert/strict";
import { test } from "node:test";
import { ShellMachine } from "../../../test/support/shell-machine.ts";
import { countColumn, printList, textColumn, timeColumn } from "./columns.ts";
import { ShellSession } from "./session.ts";
import type { SessionOptions } from "./session.ts";

const time = Date.parse("2020-01-31T12:00:00Z");
const rows = [
  { id: "日本", n: 12_418, time, text: `\x1b[2J${"long ".repeat(9)}` },
  { id: "=1", n: -1, time: undefined, text: 'a,"b"\nc' },
];

async function written(options: SessionOptions, isExpanded = false): Promise<string[]> {
  const machine = new ShellMachine({ size: { columns: 60, rows: 50 } });
  const session = Object.assign(new ShellSession(machine, { tz: "Tokyo", ...options }), {
    isExpanded,
  });
  await session.run((run) => {
    return printList<(typeof rows)[number]>(run, {
      pages: [rows],
      columns: [
        textColumn("id", (row) => row.id),
        countColumn("n", (row) => row.n),
        timeColumn("time", (row) => row.time),
        textColumn("text", (row) => row.text),
      ],
      empty: "",
    });
  });
  return machine.text.split("\n").slice(0, -1);
}

test("TablePrinter aligns columns and fits them to the terminal", async () => {
  assert.deepEqual(await written({}), [
    "id         n  time                 text",
    String.raw`日本  12 418  2020-01-31 21:00:00  \x1b[2Jlong long long lo…`,
    String.raw`=1        -1                       a,"b"\nc`,
  ]);
  assert.deepEqual((await written({}, true)).slice(5), [
    "-[ 2 ]-",
    "id    =1",
    "n     -1",
    "time",
    'text  a,"b"',
    "      c",
  ]);
});

test("TablePrinter prints untruncated values, UTC times and no formulas in machine-readable formats", async () => {
  const [first, second] = await written({ output: "raw" });
  assert.equal(first, `日本\t12418\t2020-01-31T12:00:00.000Z\t\\x1b[2J${"long ".repeat(9)}`);
  assert.equal(second, `'=1\t-1\t\ta,"b"\\nc`);
  const csv = await written({ output: "csv" });
  assert.deepEqual([csv[0], ...csv.slice(2)], ["id,n,time,text", `'=1,-1,,"a,""b""`, 'c"']);
  assert.deepEqual(JSON.parse((await written({ json: true }))[0] ?? ""), rows[0]);
});
