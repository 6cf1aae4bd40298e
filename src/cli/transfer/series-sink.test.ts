import assert from "node:assert/strict";
import { test } from "node:test";
import { influxServer } from "../../../test/support/influx-server.ts";
import { SeriesSink } from "./series-sink.ts";
import { ServerLink } from "./server-link.ts";
import { TransferTally } from "./transfer-tally.ts";

test("SeriesSink keeps the types of a measurement, and makes text to tags", async () => {
  const { server, post } = await influxServer();
  const link = new ServerLink({ server: await server.listen({ host: "127.0.0.1", port: 0 }) });
  const target = { database: "new", measurement: "a b", isDryRun: false };
  const write = async (...rows: readonly (readonly (readonly [string, string | number])[])[]) => {
    const tally = new TransferTally("points", { write: undefined, now: () => 0 });
    const sink = new SeriesSink(link, target, tally);
    for (const [at, row] of rows.entries()) await sink.add(new Map(row), at + 1);
    await sink.end();
    return tally.summary();
  };
  const time = ["time", "1970-01-01T00:00:00.000000007Z"] as const;
  const first = await write([time, ["room", "a,b"], ["temp", 21.5], ["count", 3]]);
  assert.match(
    first,
    /^Time: time; columns: room tag, temp float, count integer\n1 points written\n$/,
  );
  const second = await write(
    [
      ["Time", 1700000000],
      ["temp", 21],
    ],
    [
      ["Time", 45000],
      ["temp", 21],
    ],
  );
  assert.match(second, /\n1 points written, 1 refused\nLine 2: Time is 45000, which is no time: /);
  const third = await write([time, ["temp", 1], ["count", 2.5]]);
  assert.match(third, /Line 1: count is 2.5, and the field has the type integer; --types/);
  const found = await post("/query?db=new&epoch=ns&q=SELECT+*+FROM+%22a+b%22", "");
  assert.match(found, /\[\[7,3,"a,b",21.5\],\[1700000000000000000,null,null,21\]\]/);
  const same = await write([time, ["temp", 1]], [time, ["temp", 2]], [time, ["temp", 3]]);
  assert.match(same, /\n1 points written, 2 refused\nLine 1: line 2 replaces it: same time and t/);
  const joined = await write([time, ["temp", 4]], [time, ["count", 5]], [time, ["temp", 4]]);
  assert.match(joined, /\n1 points written\n$/);
  assert.match(await post("/query?db=new&epoch=ns&q=SELECT+*+FROM+/a/", ""), /\[7,5,null,4\]/);
  await assert.rejects(write([["n", 1]]), /No column is called time: say --time with one of n/);
  await server.close();
});
