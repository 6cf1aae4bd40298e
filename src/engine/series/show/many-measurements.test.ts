/** Tests that statements over many small measurements can pause. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { must } from "../../../base/assert.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import { OperationTransaction } from "../../../shard/operation.ts";
import { executeShow } from "./show.ts";
import type { ShowDependencies } from "./show.ts";

const COUNT = 5000;
const names = Array.from({ length: COUNT }, (_, n) => `m${(n * 7919) % COUNT}`);
const lines = names.map((name) => `${name},host=a v=1 1`).join("\n");

test("SHOW statements pause while they select, sort and read measurements", async () => {
  const { models, shard, ask } = await openQueryFixture(lines);
  const deps = { state: { models, view: shard.tip, database: "db", now: 0n } } as ShowDependencies;
  for (const [text, pausesMin] of [
    ["SHOW MEASUREMENTS LIMIT 1", 5],
    ["SHOW SERIES FROM /none/", 2],
    ["SHOW SERIES LIMIT 1", COUNT / 256],
    ["SHOW FIELD KEYS", COUNT],
  ] as const) {
    const results = [...executeShow(must(parseQuery(text)[0]), deps)];
    const pauses = results.filter((result) => result === undefined).length;
    assert.ok(pauses >= pausesMin, `${text}: ${pauses} pauses`);
  }
  const { series } = JSON.parse(`{${await ask("SHOW MEASUREMENTS", { chunkRows: COUNT })}}`);
  assert.deepEqual(series[0].values.flat(), names.toSorted());
  assert.match(await ask("SHOW SERIES FROM m7, /^m[78]$/"), /\[\["m7,host=a"\],\["m8,host=a"\]\]/);
});

test("DROP DATABASE deletes its measurements as one range", async (t) => {
  const { ask, write } = await openQueryFixture(lines);
  const deletes = t.mock.method(OperationTransaction.prototype, "delete");
  await ask("DROP DATABASE db");
  assert.ok(deletes.mock.callCount() < 100, `${deletes.mock.callCount()} deletions`);
  await ask("CREATE DATABASE db");
  await write("new v=1 1");
  assert.match(await ask("SHOW MEASUREMENTS"), /"values":\[\["new"\]\]/);
});
