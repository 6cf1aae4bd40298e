import assert from "node:assert/strict";
import { test } from "node:test";
import { ShellMachine } from "../../../test/support/shell-machine.ts";
import { parseJsonWithBigints, SeriesTablePrinter } from "./series-table-printer.ts";
import type { StatementResponse } from "./responses.ts";
import { ShellSession } from "./session.ts";

const part = (host: string): string => {
  const values = '[["2020-01-31T12:00:00.000000001Z",9223372036854775807,"[1234567890123456789]"]]';
  const columns = '"columns":["time","v","series"]';
  return `{"series":[{"name":"m","tags":{"host":"${host}"},${columns},"values":${values}}]}`;
};

async function written(output: "json" | "csv"): Promise<string[]> {
  const machine = new ShellMachine();
  await new ShellSession(machine, { output }).run(async (run) => {
    const tables = new SeriesTablePrinter(run);
    for (const host of ["a", "@b"])
      await tables.add(parseJsonWithBigints(part(host)) as StatementResponse);
  });
  return machine.written.stdout.split("\n");
}

test("SeriesTablePrinter keeps all digits, and puts name and tags in each row of machine-readable output", async () => {
  const rest =
    '"time":"2020-01-31T12:00:00.000000001Z","v":9223372036854775807,' +
    '"series":"[1234567890123456789]"';
  assert.equal((await written("json"))[0], `{"_series":"m","host":"a",${rest}}`);
  const row = "2020-01-31T12:00:00.000000001Z,9223372036854775807,";
  const [header, first, second] = await written("csv");
  assert.equal(header, "series,host,time,v,series");
  assert.ok(first?.startsWith(`m,a,${row}`) && second?.startsWith(`m,'@b,${row}`));
});
