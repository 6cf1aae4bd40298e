import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { influxServer } from "../../../../test/support/influx-server.ts";

const path = "/api/v3/write_lp";

test("write_lp creates the database, and guesses the unit of each timestamp", async () => {
  const { server, post } = await influxServer();
  const times = ["4999999999", "5000000000", "1700000000000001", "5000000000000000", "-7", "08"];
  const expected = [-7e9, 8e9, "5000000000000000", "1700000000000001000", "4999999999000000000"];
  // The second request is read by the parser for known series.
  for (const body of [gzipSync(`m v=1 1`), times.map((time) => `m v=1 ${time}`).join("\n")]) {
    assert.equal(await post(`${path}?db=new&no_sync=true`, body), "204 ");
  }
  assert.equal(await post(`${path}?db=new/autogen&precision=microsecond`, "m v=1 2"), "204 ");
  const rows = await post("/query?db=new&epoch=ns&q=SELECT+v+FROM+m", "");
  const all = [expected[0], 2000, 1e9, ...expected.slice(1)].map((time) => `[${time},1]`);
  assert.ok(rows.includes(`"values":[${all.join(",")}]`), rows);
  for (const query of ["", "db=db&precision=h", "db=db&accept_partial=no", "db=db&no_sync=1"]) {
    assert.match(await post(`${path}?${query}`, "m v=1"), /^400 \{"error":"(?:missing|invalid) /);
  }
  assert.match(await post(`${path}?db=db/none`, "m v=1"), /^404 .*retention policy not found/);
  await server.close();
});

test("write_lp lists the refused lines and stores the others", async () => {
  const { server, post } = await influxServer();
  const answer = await post(`${path}?db=db`, 'm v=1 1\n\nm v="a" 2\nm v= 3\nm v=4 4');
  const conflict =
    'field type conflict: input field "v" on measurement "m" is type string, ' +
    "already exists as type float";
  assert.deepEqual(JSON.parse(answer.replace(/^400 /, "")), {
    error: "partial write of line protocol occurred",
    data: [
      { original_line: 'm v="a" 2', line_number: 3, error_message: conflict },
      { original_line: "m v= 3", line_number: 4, error_message: "missing field value" },
    ],
  });
  assert.match(await post("/query?db=db&q=SELECT+sum(v)+FROM+m", ""), /Z",5\]\]/);
  await server.close();
});

test("write_lp with accept_partial=false stores all lines or none", async () => {
  const { server, post } = await influxServer();
  const url = `${path}?db=db&accept_partial=false`;
  for (const length of [2, 10_000]) {
    const name = `m${length}`;
    const good = Array.from({ length }, (_, i) => `${name} v=1 ${i}\n`).join("");
    for (const bad of [`${name} v=true 1`, "nonsense"]) {
      const answer = await post(url, good + bad);
      assert.match(answer, /^400 \{"error":"parsing failed for write_lp endpoint","data":\{/);
      assert.ok(answer.includes(`"line_number":${length + 1}`), answer);
      assert.ok(!(await post("/query?db=db&q=SHOW+MEASUREMENTS", "")).includes(name));
    }
    assert.equal(await post(url, good), "204 ");
    const count = await post(`/query?db=db&q=SELECT+count(v)+FROM+${name}`, "");
    assert.ok(count.includes(`Z",${length}]]`), count);
  }
  await server.close();
});
