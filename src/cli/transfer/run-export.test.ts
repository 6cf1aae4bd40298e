import assert from "node:assert/strict";
import { test } from "node:test";
import { withEngine } from "../../../bench/support/metrics-engines.ts";
import { requireServer } from "../../../test/support/real-server.ts";
import { summaryOf } from "../../../test/support/transfer-runs.ts";
import { wholeServer } from "../../../test/support/whole-server.ts";
import { importInflux } from "./import-influx.ts";
import { runExport } from "./run-export.ts";
import { ask } from "./series-schema.ts";
import { ServerLink } from "./server-link.ts";

const definitions = `CREATE DATABASE d;
  CREATE RETENTION POLICY weeks ON d DURATION 520w REPLICATION 1 SHARD DURATION 2w;
  CREATE CONTINUOUS QUERY q ON d BEGIN SELECT mean(f) INTO weeks.n FROM m GROUP BY time(99d) END`;
/** With the first and the last time that there is. */
const lines = String.raw`m,t\ 1=x\,y f=1,i=9007199254740993i,s="q\"uo\\te",b=true 17
m f=2.5 -9223372036854775806
m f=3 9223372036854775806`;
const questions = ["SELECT * FROM m", "SHOW FIELD KEYS FROM m", "SHOW RETENTION POLICIES"];

test("runExport() copies into a real InfluxDB, and an import brings all of it back", async (t) => {
  if (requireServer(t, "influxd") === undefined) return;
  const [{ http: server }, { http: other }] = [await wholeServer(t), await wholeServer(t)];
  const [source, target] = [new ServerLink({ server }), new ServerLink({ server: other })];
  await ask(source, definitions);
  await source.text("/write", { query: { db: "d" }, body: lines });
  await withEngine("influxdb", async ({ url }) => {
    const sent = await summaryOf((tally) => runExport(url, { server, format: "influx" }, tally));
    assert.equal(sent, "Continuous query q of d\n3 items written\n");
    const user = "CREATE USER ann WITH PASSWORD 'x'; GRANT ALL ON d TO ann";
    await ask(new ServerLink({ server: url }), user);
    await summaryOf((tally) => importInflux(url, { server: other, db: "d" }, tally));
  });
  for (const q of [...questions, "SHOW CONTINUOUS QUERIES"]) {
    const query = { db: "d", q };
    assert.equal(await target.text("/query", { query }), await source.text("/query", { query }));
  }
  const [grants] = await ask(target, "SHOW GRANTS FOR ann");
  assert.deepEqual(grants?.values, [["d", "ALL PRIVILEGES"]]);
});
