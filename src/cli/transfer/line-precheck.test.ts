import assert from "node:assert/strict";
import { test } from "node:test";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { LineProtocolImporter } from "./line-file.ts";
import { runInfluxQuery } from "./series-schema.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";

const month = "# DDL\nCREATE RETENTION POLICY p ON DB DURATION 30d REPLICATION 1 DEFAULT\n# DML\n";
const expired = "m v=1 1\n".repeat(30);

/** Each case lists a file, its summary, and the number of stored values of v. */
const cases = [
  ["m v=1\nbroken", /^1 line without a timestamp gets .*\n1 item written, 1 refused\nLine 2/, 1],
  ['m v=1\nm,t=a v="x"', /\n1 item written, 1 refused\nLine 2: field type conflict/, 1],
  ["m v=1\nm v=2", /^2 lines without .*\n1 item written, 1 refused\nLine 1: line 2 replaces/, 1],
  ["m,a=1,b=2 v=1 1\nm,b=2,a=1 v=2 1", /^1 item written, 1 refused\nLine 1: line 2 replaces/, 1],
  ["m v=1 1\nm v=1i 1\nm w=1 1", /^1 line repeated with .*\n2 items written\n$/, 1],
  ["m v=1.5 1\nm v=9007199254740993i 2\nm v=2i 3", /^m.v: 1 value, \d+993: rounded to a float/, 3],
  ["m time=5,v=1 1\nm time=5 2", /^m.time: 1 value, 5: left out.*\n1 item written, 1 refused/, 1],
  ["m v=1,v=2 1", /^m.v: 1 value, 1: left out, because the line has the field again\n1 item/, 1],
  ["m v=1 1706695200", /^1 timestamp looks like seconds, but is .* pass --precision s,/, 1],
  ["m v=1 1706695200000\nm v=1 1706695200001", /^2 timestamps look like milliseconds/, 2],
  ['# a="b\nm v=1 1\n# a="b\nm v=1 2', /^2 items written\n$/, 2],
  [`${month}${expired}m v=1\n${'m v="x"\n'.repeat(30)}`, /\n1 item written, 60 refused\n/, 1],
] as const;

test("an import of line protocol counts what changes, and a dry run predicts it", async (t) => {
  const link = new TransferHttpClient({ server: (await startInProcessServer(t)).http });
  const write = (text: string, database: string, isDryRun: boolean): Promise<string> => {
    const parts = async function* () {
      yield Buffer.from(text.replace("DB", database));
    };
    return runAndSummarize((tally) =>
      new LineProtocolImporter(link, { database, isDryRun }, tally).write(parts),
    );
  };
  for (const [at, [text, expected, count]] of cases.entries()) {
    for (const isDryRun of [true, false]) {
      assert.match(await write(text, `d${at}`, isDryRun), expected);
    }
    const [table] = await runInfluxQuery(link, "SELECT count(v) FROM m", `d${at}`);
    assert.equal(table?.values?.[0]?.[1], count, text);
  }
  await runInfluxQuery(link, "ALTER MEASUREMENT m FIELD w SET TYPE float", "d4");
  for (const isDryRun of [true, false]) {
    const found = await write('m v=5 1\nm w="x" 1700000000000000000', "d4", isDryRun);
    assert.match(found, /^1 existing point gets different values\n1 item written, 1 refused\n/);
    assert.match(await write(expired, "d11", isDryRun), /^0 items written, 30 refused\n.*beyond/);
    const unknown = write("# CONTEXT-RETENTION-POLICY:no\nm v=1", "d0", isDryRun);
    await assert.rejects(unknown, /No retention policy no in database d0/);
  }
});
