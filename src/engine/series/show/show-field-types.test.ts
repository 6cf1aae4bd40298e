import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import { printStatement } from "../../../influxql/print-statement.ts";

test("SHOW FIELD TYPES lists the written types by time, and the set type", async () => {
  const { writes, ask } = await openQueryFixture();
  const lines = Buffer.from('m v=1i 0\nm v=2i 168\nm v="a" 336');
  await writes.write({ database: "db", precision: "h", lines });
  await ask("ALTER MEASUREMENT m FIELD v SET TYPE float");
  const statement = "SHOW FIELD TYPES ON db FROM m";
  const { series } = JSON.parse(`{${await ask(statement)}}`) as { series: { values: unknown }[] };
  assert.deepEqual(series[0]?.values, [
    ["v", "float", null, null, null],
    ["v", "integer", "autogen", "1969-12-29T00:00:00Z", "1970-01-12T00:00:00Z"],
    ["v", "string", "autogen", "1970-01-12T00:00:00Z", "1970-01-19T00:00:00Z"],
  ]);
  assert.deepEqual(
    parseQuery(statement).map((each) => printStatement(each)),
    [statement],
  );
});
