import assert from "node:assert/strict";
import { test } from "node:test";
import { influxServer } from "../../../test/support/influx-server.ts";
import { PointBatchWriter } from "./point-batch-writer.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import { TransferProgressTracker } from "./transfer-progress-tracker.ts";

const quiet = { write: undefined, now: () => 0 };

test("PointBatchWriter finds the lines that are refused, and writes the others", async () => {
  const { server, post } = await influxServer();
  const link = new TransferHttpClient({
    server: await server.listen({ host: "127.0.0.1", port: 0 }),
  });
  const tally = new TransferProgressTracker("points", quiet);
  const texts = Array.from({ length: 50 }, (_, at) => `m,t=${at} f=${at} ${at}`);
  texts[7] = "m";
  texts[20] = 'm f="text" 20';
  const lines = texts.map((text, at) => ({ text, place: `Line ${at + 1}` }));
  const batch = { target: { database: "db" }, count: 50, lines: () => lines };
  const points = new PointBatchWriter(link, tally);
  await points.write({ ...batch, body: texts.join("\n") });
  assert.match(
    tally.summary(),
    /^48 points written, 2 refused\nLine 8: unable to parse 'm'.*\nLine 21: /,
  );
  assert.match(await post("/query?db=db&q=SELECT+count(f)+FROM+m", ""), /,48\]/);
  const missing = points.write({ ...batch, body: "m f=1", target: { database: "no" } });
  await assert.rejects(missing, /answers database not found/);
  await server.close();
});
