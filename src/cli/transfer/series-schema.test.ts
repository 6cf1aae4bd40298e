import assert from "node:assert/strict";
import { test } from "node:test";
import { influxServer } from "../../../test/support/influx-server.ts";
import {
  runInfluxQuery,
  fetchFieldTypes,
  quoteInfluxIdentifier,
  fetchTagKeys,
} from "./series-schema.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";

test("fetchFieldTypes() and fetchTagKeys() describe a measurement, and are empty if it does not exist", async () => {
  const { server, post } = await influxServer();
  const link = new TransferHttpClient({
    server: await server.listen({ host: "127.0.0.1", port: 0 }),
  });
  await post("/write?db=db", String.raw`a"b,t=1 f=1,i=1i,s="x" 1`);
  const place = { database: "db", measurement: 'a"b' };
  const types = { f: "float", i: "integer", s: "string" };
  assert.deepEqual(Object.fromEntries(await fetchFieldTypes(link, place)), types);
  assert.deepEqual(await fetchTagKeys(link, place), ["t"]);
  assert.equal((await fetchFieldTypes(link, { ...place, database: "none" })).size, 0);
  assert.deepEqual(await fetchTagKeys(link, { ...place, measurement: "none" }), []);
  await assert.rejects(runInfluxQuery(link, "SHOW"), /answers error parsing query/);
  assert.equal(quoteInfluxIdentifier('a"\\b'), String.raw`"a\"\\b"`);
  await server.close();
});
