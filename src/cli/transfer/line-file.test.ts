import assert from "node:assert/strict";
import { test } from "node:test";
import { influxServer } from "../../../test/support/influx-server.ts";
import { LineProtocolImporter } from "./line-file.ts";
import type { LineProtocolTarget } from "./line-file.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import { TransferProgressTracker } from "./transfer-progress-tracker.ts";

const exported = `# INFLUXDB EXPORT: 1677-09-21T00:12:43Z - 2262-04-11T23:47:16Z
# DDL
CREATE DATABASE "my home" WITH NAME autogen
CREATE DATABASE "my home" WITH NAME "one week"
# DML
# CONTEXT-DATABASE:my home
# CONTEXT-RETENTION-POLICY:autogen
# writing tsm data
m,h=1 f=1,s="# DDL
# no comment" 1
m,h=1 f=2 2
# writing wal data
# CONTEXT-DATABASE:my home
# CONTEXT-RETENTION-POLICY:one week
m,h=1 f=3 3
m,h=1
`;

test("LineProtocolImporter writes an InfluxDB export to the databases and policies that it names", async (t) => {
  const { server, post } = await influxServer();
  t.after(() => server.close());
  const link = new TransferHttpClient({
    server: await server.listen({ host: "127.0.0.1", port: 0 }),
  });
  const write = async (text: string, target: LineProtocolTarget): Promise<string> => {
    const tally = new TransferProgressTracker("points", { write: undefined, now: () => 0 });
    async function* parts(): AsyncGenerator<Buffer> {
      for (const part of text.split(/(?<=,)/)) yield Buffer.from(part);
    }
    await new LineProtocolImporter(link, target, tally).write(parts);
    return tally.summary({ isDryRun: target.isDryRun });
  };
  assert.match(await write(exported, { isDryRun: true }), /^3 points would be written, 1 refused/);
  for (const _ of [1, 2]) {
    const found = await write(exported, { isDryRun: false });
    assert.match(
      found,
      /^3 points written, 1 refused\nLine 16: unable to parse 'm,h=1': missing fields/,
    );
  }
  const ask = (q: string): Promise<string> => {
    return post(`/query?db=my+home&epoch=ns&q=${encodeURIComponent(q)}`, "");
  };
  const first = await ask("SELECT f, s FROM autogen.m");
  assert.match(first, /\[\[1,1,"# DDL\\n# no comment"\],\[2,2,null\]\]/);
  assert.match(await ask('SELECT f FROM "one week".m'), /\[\[3,3\]\]/);
  const plain = { isDryRun: false, database: "plain", precision: "s" };
  assert.equal(await write("\nm f=1 1\r\nm f=2 2", plain), "2 points written\n");
  await assert.rejects(write("m f=1 1", { isDryRun: false }), /names no database: say --db/);
  const wrong = write("# DDL\nCREATE NOTHING\n", { isDryRun: false });
  await assert.rejects(wrong, /Line 2: error parsing query/);
  const refused = write("# DDL\nCREATE RETENTION POLICY p ON no DURATION 1d REPLICATION 1", plain);
  await assert.rejects(refused, /Line 2: .* answers database not found/);
});
