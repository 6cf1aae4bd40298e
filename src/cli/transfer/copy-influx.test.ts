import assert from "node:assert/strict";
import { test } from "node:test";
import { influxServer } from "../../../test/support/influx-server.ts";
import { copyInflux } from "./copy-influx.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import { TransferProgressTracker } from "./transfer-progress-tracker.ts";

const definitions = [
  'CREATE DATABASE "my home"',
  'CREATE RETENTION POLICY weeks ON "my home" DURATION 520w REPLICATION 1 DEFAULT',
  'CREATE CONTINUOUS QUERY q ON "my home" BEGIN SELECT mean(f) INTO n FROM m GROUP BY time(1h) END',
];

/** These values are easily corrupted by a copy. */
const lines = String.raw`a\ b\,c,t\ 1=x\,\ y\=z f=1,i=9007199254740993i,s="q\"uo\\te",b=true,e="" 17
a\ b\,c f=2.5 -5
a\ b\,c s="two
lines" 7
m,h=1 f=1e300 1`;

test("copyInflux() copies all readable data of a database, and is safe to repeat", async () => {
  const source = await influxServer();
  const target = await influxServer();
  const place = { host: "127.0.0.1", port: 0 };
  const from = new TransferHttpClient({ server: await source.server.listen(place) });
  const to = new TransferHttpClient({ server: await target.server.listen(place) });
  const statement = (q: string) => `/query?db=my+home&epoch=ns&q=${encodeURIComponent(q)}`;
  for (const q of definitions)
    assert.match(await source.post(statement(q), ""), /^200 (?!.*error)/);
  assert.match(await source.post("/write?db=my+home&rp=autogen", lines), /^204/);
  assert.match(await source.post("/write?db=my+home", "m,h=2 f=5"), /^204/);
  const copy = { from, to, isDryRun: false, database: "my home" };
  for (const isDryRun of [true, false, false]) {
    const tally = new TransferProgressTracker("points", { write: undefined, now: () => 0 });
    await copyInflux({ ...copy, isDryRun }, tally);
    const summary = tally.summary();
    assert.match(summary, /^5 points written$/m);
  }
  const questions = [
    "SELECT * FROM autogen./.*/",
    "SELECT * FROM m",
    "SHOW FIELD KEYS",
    "SHOW RETENTION POLICIES",
    "SHOW CONTINUOUS QUERIES",
  ];
  for (const q of questions) {
    const expected = await source.post(statement(q), "");
    const found = await target.post(statement(q), "");
    assert.equal(
      found.replace(/\{"name":"db".*?\},?/, ""),
      expected.replace(/\{"name":"db".*?\},?/, ""),
    );
  }
  const unknown = { ...copy, database: "none" };
  const tally = new TransferProgressTracker("points", { write: undefined, now: () => 0 });
  await assert.rejects(copyInflux(unknown, tally), /No database none: there are db, my home/);
  await Promise.all([source.server.close(), target.server.close()]);
});
