import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { withEngine } from "../../../bench/support/metrics-engines.ts";
import { requireServer } from "../../../test/support/real-server.ts";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { importInflux } from "./import-influx.ts";
import { runExport } from "./run-export.ts";
import type { ExportFlags } from "./run-export.ts";
import { runInfluxQuery } from "./series-schema.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";

const definitions = `CREATE DATABASE d;
  CREATE RETENTION POLICY weeks ON d DURATION 520w REPLICATION 1 SHARD DURATION 2w;
  CREATE CONTINUOUS QUERY q ON d BEGIN SELECT mean(f) INTO weeks.n FROM m GROUP BY time(99d) END`;
/** The points include the earliest and latest possible timestamps. */
const lines = String.raw`m,t\ 1=x\,y f=1,i=9007199254740993i,s="q\"uo\\te",b=true 17
m f=2.5 -9223372036854775806
m f=3 9223372036854775806`;
const questions = ["SELECT * FROM m", "SHOW FIELD KEYS FROM m", "SHOW RETENTION POLICIES"];

test("runExport() copies into a real InfluxDB, and an import brings all of it back", async (t) => {
  if (requireServer(t, "influxd") === undefined) return;
  const { http: server } = await startInProcessServer(t);
  const { http: other } = await startInProcessServer(t);
  const source = new TransferHttpClient({ server });
  const target = new TransferHttpClient({ server: other });
  await runInfluxQuery(source, definitions);
  await source.text("/write", { query: { db: "d" }, body: lines });
  await withEngine("influxdb", async ({ url }) => {
    const sent = await runAndSummarize((tally) =>
      runExport(url, { server, format: "influx" }, tally),
    );
    assert.equal(sent, "Continuous query q of d\n3 items written\n");
    const user = "CREATE USER ann WITH PASSWORD 'x'; GRANT ALL ON d TO ann";
    await runInfluxQuery(new TransferHttpClient({ server: url }), user);
    await runAndSummarize((tally) => importInflux(url, { server: other, db: "d" }, tally));
  });
  for (const q of [...questions, "SHOW CONTINUOUS QUERIES"]) {
    const query = { db: "d", q };
    assert.equal(await target.text("/query", { query }), await source.text("/query", { query }));
  }
  const [grants] = await runInfluxQuery(target, "SHOW GRANTS FOR ann");
  assert.deepEqual(grants?.values, [["d", "ALL PRIVILEGES"]]);
});

test("runExport() changes nothing, and keeps the file when the bucket is not there", async (t) => {
  const { http: server } = await startInProcessServer(t);
  const link = new TransferHttpClient({ server });
  await runInfluxQuery(link, "CREATE DATABASE d");
  const folder = await mkdtemp(join(tmpdir(), "cronosdb-export-"));
  t.after(() => rm(folder, { recursive: true }));
  const file = join(folder, "x.csv");
  await writeFile(file, "good");
  const refused = async (given: Partial<ExportFlags>, message: RegExp): Promise<void> => {
    const all = { server, format: "csv", ...given } as const;
    const exporting = runAndSummarize((tally) => runExport(file, all, tally));
    await assert.rejects(exporting, { code: "INVALID_ARGUMENT", message });
  };
  for (const query of ["drop database d", "SHOW SERIES; DELETE FROM m", "SELECT * INTO n FROM m"]) {
    await refused({ db: "d", query }, /an export only reads/);
  }
  await refused({ db: "d", query: "SELEKT" }, /--query: error parsing query: found SELEKT/);
  for (const format of ["csv", "ndjson"] as const) await refused({ format, bucket: "qq" }, /qq/);
  assert.equal(await readFile(file, "utf8"), "good");
  assert.deepEqual((await runInfluxQuery(link, "SHOW DATABASES"))[0]?.values, [["d"]]);
});
