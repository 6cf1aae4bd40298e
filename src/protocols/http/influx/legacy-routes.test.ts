/** Tests the requests and responses of InfluxDB 0.8 clients. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { influxServer } from "../../../../test/support/influx-server.ts";
import { translateLegacyQuery } from "./legacy-routes.ts";

type Method = "GET" | "POST" | "DELETE";

async function client(): Promise<{
  send(method: Method, url: string, body?: string): Promise<string>;
  ask(q: string, more?: string): Promise<string>;
  close(): Promise<unknown>;
}> {
  const { server } = await influxServer();
  const send = async (method: Method, url: string, body?: string): Promise<string> => {
    const answer = await server.inject({ method, url, ...(body === undefined ? {} : { body }) });
    return `${answer.statusCode} ${answer.body}`;
  };
  const ask = (q: string, more = ""): Promise<string> =>
    send("GET", `/db/db/series?q=${encodeURIComponent(q)}${more}`);
  return { send, ask, close: () => server.close() };
}

const points = [
  [1000, 1, "a"],
  [2000, 2, "b"],
  [3000, 4, "a"],
];
const cpu = JSON.stringify([{ name: "cpu", columns: ["time", "v", "h"], points }]);

test("/db/{db}/series answers as 0.8: newest first, in ms, groups as columns", async () => {
  const { send, ask, close } = await client();
  assert.equal(await send("POST", "/db/db/series", cpu), "200 ");
  const head = '200 [{"name":"cpu","columns":["time","sequence_number"';
  assert.equal(
    await ask("select v from cpu limit 2"),
    `${head},"v"],"points":[[3000,1,4],[2000,1,2]]}]`,
  );
  assert.equal(
    await ask("select v, h from cpu where v < 3 order asc", "&time_precision=s"),
    `${head},"v","h"],"points":[[1,1,1,"a"],[2,1,2,"b"]]}]`,
  );
  assert.equal(
    await ask("select sum(v) from cpu where time > 0 and time < 4s group by time(2s)"),
    '200 [{"name":"cpu","columns":["time","sum"],"points":[[2000,6],[0,1]]}]',
  );
  assert.equal(
    await ask("list series /c/"),
    '200 [{"name":"list_series_result","columns":["time","name"],"points":[[0,"cpu"]]}]',
  );
  assert.match(await ask("select nonsense("), /^400 error parsing query/);
  assert.equal(await ask("select mean(v), v from cpu"), `400 ${mixed}`);
  await close();
});

const mixed = "mixing aggregate and non-aggregate queries is not supported";

test("databases and series are made, listed and dropped as in 0.8", async () => {
  const { send, ask, close } = await client();
  assert.equal(await send("POST", "/db", '{"name":"more"}'), "201 ");
  assert.equal(await send("POST", "/db", "more"), '400 Body must be {"name": "…"}');
  assert.equal(await send("GET", "/db"), '200 [{"name":"db"},{"name":"more"}]');
  assert.equal(await send("DELETE", "/db/more"), "204 ");
  assert.equal(await send("GET", "/db"), '200 [{"name":"db"}]');
  assert.equal(await send("GET", "/db/db/authenticate?u=root&p=root"), "200 ");
  await send("POST", "/db/db/series", cpu);
  assert.equal(await send("DELETE", "/db/db/series/cpu"), "204 ");
  assert.equal(await ask("list series"), "200 []");
  assert.match(await send("DELETE", "/db/db/series"), /^405/);
  await close();
});

test("translateLegacyQuery() leaves quoted identifiers and strings unchanged", () => {
  const cases = [
    ["select a from b order desc limit 1", "select a from b ORDER BY time desc limit 1"],
    ['drop series "order asc"', 'DROP MEASUREMENT "order asc"'],
    ["select a from b where c = 'list series'", "select a from b where c = 'list series'"],
    ["list series", "SHOW MEASUREMENTS"],
  ] as const;
  for (const [old, modern] of cases) assert.equal(translateLegacyQuery(old), modern);
});
