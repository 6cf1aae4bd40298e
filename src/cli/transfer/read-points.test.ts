import assert from "node:assert/strict";
import { test } from "node:test";
import { influxServer } from "../../../test/support/influx-server.ts";
import { rfc3339ToNanoseconds, readPoints } from "./read-points.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";

test("rfc3339ToNanoseconds() keeps every digit, also before 1970", () => {
  const cases = {
    "2023-11-14T22:13:20.000000001Z": "1700000000000000001",
    "2023-11-14T22:59:59.5Z": "1700002799500000000",
    "1970-01-01T00:00:00Z": "0",
    "1970-01-01T00:00:00.000000007Z": "7",
    "1969-12-31T23:59:59.999999995Z": "-5",
  };
  for (const [time, expected] of Object.entries(cases))
    assert.equal(rfc3339ToNanoseconds(time), expected);
});

test("readPoints() gives each value of a field with several types as it was written", async () => {
  const { server, post } = await influxServer();
  const link = new TransferHttpClient({
    server: await server.listen({ host: "127.0.0.1", port: 0 }),
  });
  // A shard group begins at second 1600041600.
  const lines = [
    "m v=true -5",
    "m v=9007199254740993i,w=1i 1600041599999999999",
    "m v=2 1600041600000000000",
    'm v="s",w=true 1620000000000000000',
    "m v=3i 1630000000000000000",
    "m v=1.5 1640000000000000000",
  ];
  for (const line of lines) assert.match(await post("/write?db=db", line), /^204/);
  const found: string[] = [];
  const place = { database: "db", policy: "autogen", measurement: "m" };
  for await (const part of readPoints(link, place)) found.push(...part);
  assert.deepEqual(found, lines);
  await server.close();
});
