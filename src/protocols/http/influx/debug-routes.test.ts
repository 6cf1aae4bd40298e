import assert from "node:assert/strict";
import { test } from "node:test";
import { influxServer } from "../../../../test/support/influx-server.ts";

test("/debug/vars returns statistics as one JSON object", async () => {
  const { server, post } = await influxServer();
  await post("/write?db=db", "m,h=a v=1 1\nm,h=b v=2 2");
  const { body } = await server.inject({ method: "GET", url: "/debug/vars" });
  const told = JSON.parse(body) as Record<string, { readonly values: object }>;
  assert.deepEqual(told["database:db"]?.values, { numMeasurements: 1, numSeries: 2 });
  await server.close();
});

test("/debug/requests counts the writes and queries of each client during the interval", async () => {
  const { server, post, clock } = await influxServer();
  const watch = (seconds: string): Promise<string> =>
    server.inject({ url: `/debug/requests?seconds=${seconds}` }).then(({ body }) => body);
  await post("/write?db=db", "m v=1 1");
  const watched = watch("2");
  await new Promise((resolve) => setImmediate(resolve));
  await post("/write?db=db", "m v=1 1");
  await post("/query?q=nonsense", "");
  await post("/query?q=SHOW%20DATABASES", "");
  await clock.advance(2000);
  assert.equal(await watched, '{\n"127.0.0.1": {"writes":1,"queries":2}\n}\n');
  assert.equal(await watch("0"), "{\n\n}\n");
  const refused = ["x", "30000"].map(watch);
  assert.deepEqual(
    (await Promise.all(refused)).map((body) => JSON.parse(body) as unknown),
    [
      { error: 'strconv.ParseInt: parsing "x": invalid syntax' },
      { error: "exceeded maximum interval time: 500m > 6h" },
    ],
  );
  await server.close();
});
