import assert from "node:assert/strict";
import { test } from "node:test";
import { serveDatabase } from "../../test/support/grpc-database.ts";
import { connectAndLoseServer, connectAndLoseReply } from "../../test/support/lost-server.ts";
import { until } from "../../test/support/until.ts";

test("remote SeriesApi.rows yields chunks on demand, and cancels the query", async (t) => {
  const { database, remote } = await serveDatabase(t);
  const series = remote.series("db");
  await series.createDatabase();
  const line = (_: unknown, at: number): string => `m,host=h${at % 7} v=${at},i=${at}i ${at}`;
  const lines = Array.from({ length: 20_000 }, line);
  await series.write(lines.join("\n"));
  let count = 0;
  for await (const row of series.rows<{ time: bigint; v: number }>("SELECT * FROM m", {
    times: "ns",
  })) {
    assert.deepEqual(row, { time: BigInt(count), host: `h${count % 7}`, i: count, v: count });
    if (++count === 3500) break;
  }
  await until(() => database.queries.registry.list().length === 0);
  const [all] = await series.query("SELECT v FROM m");
  assert.equal(all?.rows.length, 20_000);
  const stop = new AbortController();
  const rows = series.rows("SELECT * FROM m", { signal: stop.signal });
  await rows.next();
  stop.abort();
  const interrupted = { code: "CLOSED", message: "query interrupted" };
  await assert.rejects(async () => {
    for await (const row of rows) void row;
  }, interrupted);
  await assert.rejects(series.query("SELECT v FROM m", { signal: stop.signal }), interrupted);
});

test("remote SeriesApi.stream sees what is written after it is open, and ends", async (t) => {
  const { database, remote } = await serveDatabase(t);
  const series = remote.series("db");
  await series.createDatabase();
  await series.write("m v=0 1000000");
  const stream = await series.stream<{ time: number; v: number }>("SELECT v FROM m");
  await series.write("m v=1 2000000");
  const { value: first } = await stream.next();
  assert.ok(first?.kind === "rows");
  assert.deepEqual(first.rows, [{ time: 2, v: 1 }]);
  const waiting = stream.next();
  await stream.return?.();
  assert.equal((await waiting).done, true);
  const { streams } = database.seriesWork;
  await until(() => streams.count === 0);
  await series.write("m v=2 3000000");
  const resumed = await series.stream("SELECT v FROM m", { token: first.token });
  const { value: second } = await resumed.next();
  assert.deepEqual(second?.kind === "rows" && second.rows, [{ time: 3, v: 2 }]);
  await assert.rejects(series.stream("SELECT max(v) FROM m"), /functions need GROUP BY time/);
  await assert.rejects(series.stream("SELECT v FROM m", { token: "x" }), /token is not from/);
  database.seriesWork.streams.close();
  assert.equal((await resumed.next()).done, true);
});

test("statements and queries wait for a server, if there are several", async (t) => {
  const { address, database } = await serveDatabase(t);
  const db = await connectAndLoseServer(t, address);
  const series = db.series("db");
  await series.createDatabase();
  await database.series("db").write("m v=1 1000000");
  assert.deepEqual((await series.query("SELECT v FROM m"))[0]?.rows.length, 1);
});

test("a query is sent to the next server if its response is lost", async (t) => {
  const { address, database } = await serveDatabase(t);
  await database.series("db").createDatabase();
  await database.series("db").write("m v=1 1000000");
  const db = await connectAndLoseReply(t, address, "SELECT");
  assert.equal((await db.series("db").query("SELECT v FROM m"))[0]?.rows.length, 1);
});

test("a statement that writes has an unknown outcome if its response is lost", async (t) => {
  const { address } = await serveDatabase(t);
  const db = await connectAndLoseReply(t, address, "CREATE");
  await assert.rejects(db.series("db").createDatabase(), {
    code: "UNAVAILABLE",
    message: /^Outcome of QuerySeries is not known: /,
    details: { outcome: "unknown" },
  });
});

test("SeriesApi.promql and promqlRange give the same results locally and remotely", async (t) => {
  const { database, remote } = await serveDatabase(t);
  await remote.series("db").createDatabase();
  await remote.series("db").write("m,k=a value=1 -1\nm,k=a value=2 2", { precision: "ms" });
  for (const series of [database.series("db"), remote.series("db")]) {
    const labels = { __name__: "m", k: "a" };
    const samples = [
      { labels, time: -1, value: 1 },
      { labels, time: 2, value: 2 },
    ];
    assert.deepEqual(await series.promql("m[1s]", { time: new Date(5) }), {
      samples,
      warnings: [],
    });
    assert.deepEqual((await series.promql("0/0", { time: 0 })).samples, [
      { labels: {}, time: 0, value: NaN },
    ]);
    assert.notEqual((await series.promql("time()")).samples[0]?.value ?? 0, 0);
    assert.equal((await series.promql("quantile(2, m)", { time: 2 })).warnings.length, 1);
    const times = Array.from({ length: 10_000 }, (_, at) => at);
    const range = await series.promqlRange("m", { start: 0, end: 9999, stepMs: 1 });
    assert.deepEqual(range.series, [
      { labels, times, values: times.map((at) => (at < 2 ? 1 : 2)) },
    ]);
    await assert.rejects(series.promqlRange("m", { start: 1, end: 0, stepMs: 1 }), /Invalid end 0/);
    await assert.rejects(
      series.promqlRange("m", { start: 0, end: 1e12, stepMs: 1 }),
      /max-select-buckets/,
    );
    await assert.rejects(series.promql("m{"), { code: "INVALID_ARGUMENT" });
    await assert.rejects(series.promql("m", { policy: "none" }), { code: "NOT_FOUND" });
    await assert.rejects(series.promql("m", { signal: AbortSignal.abort() }), { code: "CLOSED" });
  }
});
