import assert from "node:assert/strict";
import { test } from "node:test";
import {
  assertSameAsSingleShard,
  repeatToDirectWriteSize,
  pointPerHost,
  SeriesShards,
  START_SECONDS,
} from "../../../test/support/sharded-series.ts";
import { STREAM_RESUME_PERIOD_MS } from "../../engine/series/standing/stream-log-retention.ts";

const fields = 'v=1,s="a b",i=-7i,b=t';
const body = repeatToDirectWriteSize(pointPerHost(fields, START_SECONDS));

test("LineProtocolDistributor lets every process parse lines of known series, without the outbox", async (t) => {
  const series = await SeriesShards.start(t);
  assert.ok(await series.warmUp(body));
  for (let second = 1; second <= 6; second++) {
    assert.equal(
      await series.usesOutbox(
        repeatToDirectWriteSize(pointPerHost(fields, START_SECONDS + second)),
      ),
      false,
    );
  }
  assert.ok(await series.usesOutbox(pointPerHost(fields, START_SECONDS + 7)), "A small body");
  assert.deepEqual(await series.ask("SELECT count(v), last(s), max(i), last(b) FROM m"), [
    "0 96 a b -7 true",
  ]);
  assert.deepEqual(await series.stored(), [32, 32, 32]);
});

test("LineProtocolDistributor produces the same reports and points as a single shard", async (t) => {
  const lastLines = [
    "",
    "# a comment",
    `m,host=h00 v=3i ${START_SECONDS + 1}`,
    `m,host=h00 v=4 ${START_SECONDS - 7_200}`,
    `m,host=h00 v=5 ${START_SECONDS + 700_000}`,
    `m,host=new v=6 ${START_SECONDS}`,
    `m,host=h00 w=7 ${START_SECONDS}`,
    `m,host=h00 v="text" ${START_SECONDS}`,
    "m,host=h00 v=",
  ];
  await assertSameAsSingleShard(t, async (series) => {
    await series.ask("ALTER RETENTION POLICY autogen ON db DURATION 1h SHARD DURATION 1h");
    const reports = [];
    for (const line of lastLines) {
      assert.ok(await series.warmUp(body));
      const { message, read, stored, dropped } = await series.write(body + line);
      reports.push({ message, read, stored, dropped });
    }
    return [reports, await series.ask("SELECT * FROM m")];
  });
});

test("LineProtocolDistributor forgets series that are dropped", async (t) => {
  const series = await SeriesShards.start(t);
  for (const drop of ["DROP SERIES FROM m", "DROP DATABASE db; CREATE DATABASE db"]) {
    assert.ok(await series.warmUp(body));
    await series.ask(drop);
    await series.write(body);
    assert.deepEqual(await series.ask("SELECT count(v) FROM m"), ["0 12"]);
  }
});

test("LineProtocolDistributor overwrites older points that still wait in the outbox", async (t) => {
  const series = await SeriesShards.start(t);
  assert.ok(await series.warmUp(body));
  series.all.processes[2]?.clock.pause();
  for (const value of [2, 3]) await series.write(pointPerHost(`v=${value}`, START_SECONDS));
  const written = series.post(repeatToDirectWriteSize(pointPerHost("v=4", START_SECONDS)));
  assert.ok(await series.all.isPending(written));
  series.all.processes[2]?.clock.resume();
  await series.all.until(written);
  assert.deepEqual(await series.ask("SELECT min(v), max(v) FROM m"), ["0 4 4"]);
});

test("LineProtocolDistributor does not bypass a connected stream; a disconnected stream gets a gap", async (t) => {
  const series = await SeriesShards.start(t);
  const { all } = series;
  const open = (token?: string) =>
    series.engine.series("db").stream("SELECT v FROM m", token === undefined ? {} : { token });
  assert.ok(await series.warmUp(body));
  const first = await open();
  await series.write(body);
  const { value: item } = await all.until(first.next());
  assert.ok(item?.kind === "rows" && item.rows.length === 12);
  await first.return?.();
  assert.equal(await series.warmUp(body), false, "It may come back");
  await all.time.advance(STREAM_RESUME_PERIOD_MS + 1);
  assert.ok(await series.warmUp(body));
  const second = await open(item.token);
  await series.write(`m,host=h05 v=8 ${START_SECONDS}`);
  assert.equal((await all.until(second.next())).value?.kind, "gap");
  const { value: after } = await all.until(second.next());
  assert.deepEqual(after?.kind === "rows" && after.rows, [{ time: START_SECONDS * 1_000, v: 8 }]);
  await second.return?.();
});

test("LineProtocolDistributor does not bypass a subscription, which sends each point once", async (t) => {
  const sent: string[] = [];
  const series = await SeriesShards.start(t, {
    count: 3,
    sendPoints: async (_destination, { lines }) => void sent.push(...lines.trim().split("\n")),
  });
  assert.ok(await series.warmUp(body));
  await series.ask("CREATE SUBSCRIPTION s ON db.autogen DESTINATIONS ALL 'http://127.0.0.1:9'");
  const seconds = Array.from({ length: 40 }, (_, at) => START_SECONDS + at);
  await series.write(seconds.map((second) => pointPerHost("v=2", second)).join("\n"));
  await series.all.time.advance(1_000);
  assert.deepEqual([sent.length, new Set(sent).size], [480, 480]);
});
