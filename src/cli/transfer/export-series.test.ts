import assert from "node:assert/strict";
import { test } from "node:test";
import { influxServer } from "../../../test/support/influx-server.ts";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { copyInflux } from "./copy-influx.ts";
import { runExport } from "./run-export.ts";
import { exportPoints, exportQuery } from "./export-series.ts";
import type { QueryExportOptions } from "./export-series.ts";
import { LineProtocolImporter } from "./line-file.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import { TransferProgressTracker } from "./transfer-progress-tracker.ts";

const lines = String.raw`a\ b\,c,t\ 1=x\,\ y\=z f=1,i=9007199254740993i,s="=q\"uo\\te",e="" 17
a\ b\,c s="two
lines" 7`;

test("exportPoints() writes a file that imports to an identical database", async () => {
  const source = await influxServer();
  const target = await influxServer();
  const place = { host: "127.0.0.1", port: 0 };
  const link = new TransferHttpClient({ server: await source.server.listen(place) });
  const to = new TransferHttpClient({ server: await target.server.listen(place) });
  const ask = (q: string) => `/query?db=home&epoch=ns&q=${encodeURIComponent(q)}`;
  await source.post(ask("CREATE DATABASE home"), "");
  await source.post(
    ask("CREATE RETENTION POLICY w ON home DURATION 520w REPLICATION 1 DEFAULT"),
    "",
  );
  const mean = "SELECT mean(f) INTO n FROM m GROUP BY time(1h)";
  await source.post(ask(`CREATE CONTINUOUS QUERY q ON home BEGIN ${mean} END`), "");
  await source.post(ask("ALTER RETENTION POLICY autogen ON home SHARD DURATION 2d"), "");
  assert.match(await source.post("/write?db=home&rp=autogen", lines), /^204/);
  assert.match(await source.post("/write?db=home", "m,h=2 f=5"), /^204/);
  const tally = new TransferProgressTracker("points", { write: undefined, now: () => 0 });
  let text = "";
  const write = async (part: string): Promise<void> => void (text += part);
  await exportPoints({ link, database: "home" }, write, tally);
  async function* parts(): AsyncGenerator<Buffer> {
    yield Buffer.from(text);
  }
  await new LineProtocolImporter(to, { isDryRun: false }, tally).write(parts);
  assert.match(
    tally.summary(),
    /^Continuous query q of home\nhome.a b,c has texts with line ends.*\n6 points written\n$/,
  );
  const questions = ["SELECT * FROM autogen./.*/", "SELECT * FROM m", "SHOW RETENTION POLICIES"];
  for (const q of [...questions, "SHOW FIELD KEYS", "SHOW CONTINUOUS QUERIES"]) {
    assert.equal(await target.post(ask(q), ""), await source.post(ask(q), ""));
  }
  const read = async (query: string, format: QueryExportOptions["format"]): Promise<string> => {
    text = "";
    await exportQuery({ link, database: "home", query, format }, write, tally);
    return text;
  };
  const table = await read('SELECT f, i, s FROM autogen."a b,c" GROUP BY "t 1"', "csv");
  assert.match(table, /^time,t 1,f,i,s\n1970-01-01T00:00:00.000000007Z,,,,"two\nlines"\n/);
  assert.match(
    table,
    /\n1970-01-01T00:00:00.000000017Z,"x, y=z",1.0,9007199254740993,"'=q""uo\\te"\n$/,
  );
  assert.match(
    await read("SELECT f, h FROM m", "ndjson"),
    /^\{"time":"20[^"]+","f":5.0,"h":"2"\}\n$/,
  );
  await assert.rejects(read("SELECT f FROM /.*/ WHERE", "csv"), /--query: error parsing query/);
  await assert.rejects(runExport("-", { format: "csv" }, tally), /Say --bucket name, or --query/);
  await Promise.all([source.server.close(), target.server.close()]);
});

test("a copy and an export add no policy to those of the source", async () => {
  const source = await influxServer();
  const target = await influxServer();
  const place = { host: "127.0.0.1", port: 0 };
  const from = new TransferHttpClient({ server: await source.server.listen(place) });
  const to = new TransferHttpClient({ server: await target.server.listen(place) });
  const ask = (q: string) => `/query?q=${encodeURIComponent(q)}`;
  const show = ask("SHOW RETENTION POLICIES ON home");
  await source.post(ask('CREATE DATABASE home WITH DURATION 30d NAME "a month"'), "");
  const database = "home";
  await runAndSummarize((tally) => copyInflux({ from, to, database, isDryRun: false }, tally));
  assert.equal(await target.post(show, ""), await source.post(show, ""));
  let text = "";
  const write = async (part: string): Promise<void> => void (text += part);
  await runAndSummarize((tally) => exportPoints({ link: from, database }, write, tally));
  async function* parts(): AsyncGenerator<Buffer> {
    yield Buffer.from(text);
  }
  const importFile = () => {
    return runAndSummarize((tally) =>
      new LineProtocolImporter(to, { isDryRun: false }, tally).write(parts),
    );
  };
  await target.post(ask("DROP DATABASE home"), "");
  await importFile();
  await importFile();
  assert.equal(await target.post(show, ""), await source.post(show, ""));
  await target.post(ask("DROP DATABASE home; CREATE DATABASE home"), "");
  await importFile();
  assert.match(await target.post(show, ""), /"autogen".*false\],\["a month","720h0m0s".*true/);
  await Promise.all([source.server.close(), target.server.close()]);
});

test("exportQuery() adds the measurement if there can be several, and reports types that cells do not show", async (t) => {
  const { server, post } = await influxServer();
  t.after(() => server.close());
  const link = new TransferHttpClient({
    server: await server.listen({ host: "127.0.0.1", port: 0 }),
  });
  await post("/write?db=db&precision=s", "cpu v=1 1\nmem v=2 1\nnet n=7u 1");
  const read = async (
    query: string,
    format: QueryExportOptions["format"] = "csv",
  ): Promise<string> => {
    let text = "";
    const write = async (part: string): Promise<void> => void (text += part);
    const place = { link, database: "db", query, format };
    const summary = await runAndSummarize((tally) => exportQuery(place, write, tally));
    return (text + summary).replaceAll("1970-01-01T00:00:01Z", "T");
  };
  const table = "time,_measurement,v\nT,cpu,1.0\nT,mem,2.0\n2 items written\n";
  for (const from of ["cpu,mem", "/cpu|mem/", "cpu; SELECT * FROM mem", "(SELECT v FROM /./)"]) {
    assert.equal(await read(`SELECT * FROM ${from}`), table, from);
  }
  assert.match(await read("SELECT * FROM cpu,mem", "ndjson"), /^\{"time":"T","_measurement":"cpu"/);
  assert.match(await read("SHOW FIELD KEYS"), /^fieldKey,_measurement,fieldType\nv,cpu,float\n/);
  assert.match(await read("SELECT * FROM net"), /^time,n\nT,7\nTo import .* --types 'n=unsigned'/);
  await post("/write?db=db&precision=s", 'cpu v="off" 2000000');
  assert.match(await read("SELECT * FROM cpu"), /\ncpu.v has the types float and string: /);
});
