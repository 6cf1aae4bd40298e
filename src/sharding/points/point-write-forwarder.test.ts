import assert from "node:assert/strict";
import { test } from "node:test";
import {
  repeatToDirectWriteSize,
  pointPerHost,
  SeriesShards,
  START_SECONDS,
} from "../../../test/support/sharded-series.ts";

const client = "127.0.0.1:1";

function writeAt(series: SeriesShards, lines: string, { user = "default", database = "db" } = {}) {
  const { users, seriesAccess } = series.all.engine(2);
  const account = users.find(user);
  const caller = (account && seriesAccess.principalOf(account)) ?? "nobody";
  const request = { database, precision: "s", isUnordered: true, lines: Buffer.from(lines) };
  return series.all.until(series.all.shards(2).writes.write(request, { caller, client }));
}

test("a large body of known series never reaches the meta shard; all others do", async (t) => {
  const series = await SeriesShards.start(t);
  const { seriesWrites } = series.engine;
  assert.ok(await series.warmUp(repeatToDirectWriteSize(pointPerHost("v=1", START_SECONDS))));
  const write = t.mock.method(seriesWrites, "write");
  assert.deepEqual(
    await writeAt(series, repeatToDirectWriteSize(pointPerHost("v=2", START_SECONDS + 1))),
    { message: undefined },
  );
  assert.equal(write.mock.callCount(), 0);
  await writeAt(series, pointPerHost("v=3", START_SECONDS + 2));
  const { message } = await writeAt(
    series,
    `${repeatToDirectWriteSize(pointPerHost("v=4", START_SECONDS + 3))}m v=`,
  );
  assert.match(message ?? "", /unable to parse/);
  assert.equal(write.mock.callCount(), 2);
  assert.deepEqual(await series.ask("SELECT count(v), sum(v) FROM m"), ["0 48 120"]);
  await assert.rejects(writeAt(series, "m v=1", { database: "no" }), { code: "NOT_FOUND" });
});

test("the meta shard decides whether the user may write, whatever the size", async (t) => {
  const series = await SeriesShards.start(t);
  const body = repeatToDirectWriteSize(pointPerHost("v=1", START_SECONDS));
  assert.ok(await series.warmUp(body));
  for (const shard of [0, 2]) series.all.engine(shard).seriesAccess.requireCredentials();
  await series.ask("CREATE USER ann WITH PASSWORD 'a long password'");
  for (const lines of [body, "m v=1"]) {
    await assert.rejects(writeAt(series, lines, { user: "ann" }), { code: "PERMISSION_DENIED" });
    await assert.rejects(writeAt(series, lines), /user is required/);
  }
  await series.ask("GRANT WRITE ON db TO ann");
  assert.deepEqual(await writeAt(series, body, { user: "ann" }), { message: undefined });
});
