import assert from "node:assert/strict";
import { test } from "node:test";
import { influxServer } from "../../../test/support/influx-server.ts";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { exportPoints } from "./export-series.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";

/** Each case lists the values before SET TYPE, the new type, a later value, and the summary. */
const cases = [
  ['"1.5" "oops"', "float", "2.5", /1 value converted.*\n2 items written, 1 refused\n.*oops is/],
  ["1.7 2", "integer", "9007199254740993i", /\n3 items written, 1 refused\n.*: 1.7 becomes 1: /],
  ["21i", "float", "2.5", /^d2.m.v: 1 value converted to float by SET TYPE\n2 items written\n$/],
  ["9007199254740993i", "float", "1e30", /^2 items written, 1 refused\n.*993 becomes \d+992/],
  ["-5i", "unsigned", "18446744073709551615u", /^2 items written, 1 refused\n.*-5 becomes 0/],
  ["1 7", "boolean", "f", /1 value converted.*\n3 items written, 1 refused\n.*7 becomes true/],
  ["1.5", "string", '"2"', /^d6.m.v: 1 value converted to string by SET TYPE\n2 items written\n$/],
  ["1.5", "float", "2", /^2 items written\n$/],
] as const;

test("exportPoints() counts the values that SET TYPE converts, changes or hides", async (t) => {
  const { server, post } = await influxServer();
  t.after(() => server.close());
  const link = new TransferHttpClient({
    server: await server.listen({ host: "127.0.0.1", port: 0 }),
  });
  for (const [at, [before, type, after, expected]] of cases.entries()) {
    const database = `d${at}`;
    const ask = (q: string) => post(`/query?db=${database}&q=${encodeURIComponent(q)}`, "");
    await ask(`CREATE DATABASE ${database}`);
    const lines = before.split(" ").map((value, time) => `m v=${value} ${time}`);
    await post(`/write?db=${database}`, lines.join("\n"));
    await ask(`ALTER MEASUREMENT m FIELD v SET TYPE ${type}`);
    await post(`/write?db=${database}`, `m v=${after} 9`);
    const run = runAndSummarize((tally) => exportPoints({ link, database }, async () => {}, tally));
    assert.match(await run, expected);
  }
});
