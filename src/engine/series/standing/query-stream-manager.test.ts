/** Tests the rows, windows, tokens and shared results of streams on an in-memory database. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSeriesEngine } from "../../../../test/support/series-engine.ts";

const minuteMs = 60_000;

test("a stream gives rows as they are written, or windows as they close", async () => {
  const db = await openSeriesEngine();
  const { streams } = db.engine.seriesWork;
  const rows = streams.open({ text: "SELECT v FROM cpu WHERE host = 'a'", database: "db" });
  const same = streams.open({ text: "SELECT v FROM cpu WHERE host = 'a'", database: "db" });
  const windows = streams.open({
    text: "SELECT sum(v) FROM cpu GROUP BY time(1m), host",
    database: "db",
  });
  const row = rows.next();
  const window = windows.next();
  await db.write("mem,host=a v=0 1", "cpu,host=a v=1 1", "cpu,host=b v=5 2");
  const first = (await row).value;
  assert.deepEqual(first?.kind === "rows" && first.chunk.rows, [[BigInt(db.at(1)), 1]]);
  assert.deepEqual((await same.next()).value, first);
  await db.write("cpu,host=a v=2 70");
  const again = streams.open({
    text: "SELECT v FROM cpu WHERE host = 'a'",
    database: "db",
    ...(first?.token === undefined ? {} : { token: first.token }),
  });
  assert.deepEqual((await again.next()).value, (await rows.next()).value);
  assert.equal(streams.count, 4);
  await db.pass(minuteMs + 1000);
  const closed = (await window).value;
  assert.deepEqual(closed?.kind === "rows" && closed.chunk.rows, [[BigInt(db.at(0)), 1]]);
  const more = (await windows.next()).value;
  assert.deepEqual(more?.kind === "rows" && more.chunk.tags, [["host", "b"]]);
  await db.engine.close();
  assert.equal(streams.count, 0);
  assert.equal((await rows.next()).done, true);
});

test("streams find the tags of a series among many", async () => {
  const db = await openSeriesEngine();
  const { streams } = db.engine.seriesWork;
  const hosts = Array.from({ length: 100 }, (_, i) => `h${i}`);
  const open = hosts.map((host) => {
    const stream = streams.open({ text: `SELECT v FROM m WHERE host = '${host}'`, database: "db" });
    return { stream, first: stream.next() };
  });
  for (const [i, host] of hosts.entries()) await db.write(`m,host=${host} v=${i} 1`);
  for (const [i, { first }] of open.entries()) {
    const { value } = await first;
    assert.deepEqual(value?.kind === "rows" && value.chunk.rows, [[BigInt(db.at(1)), i]]);
  }
  await db.engine.close();
});

test("QueryStreamManager refuses tokens that are not its own", async () => {
  const db = await openSeriesEngine();
  const { streams } = db.engine.seriesWork;
  for (const token of ["x", "-1", "999999"]) {
    const request = { text: "SELECT v FROM cpu", database: "db", token };
    assert.throws(() => streams.open(request), /token is not from a stream of this database/);
  }
  assert.throws(() => streams.open({ text: "SELECT v FROM cpu", database: "no" }), /not found: no/);
  await db.engine.close();
});

test("streams end with an error when their database or policy is dropped", async () => {
  const db = await openSeriesEngine();
  const { streams } = db.engine.seriesWork;
  const open = (from: string) => streams.open({ text: `SELECT v FROM ${from}`, database: "db" });
  await db.ask("CREATE RETENTION POLICY week ON db DURATION 7d REPLICATION 1");
  const week = assert.rejects(open("week.cpu").next(), /retention policy not found: week/);
  await db.ask("DROP RETENTION POLICY week ON db");
  await week;
  const waiting = open("cpu");
  const ended = assert.rejects(waiting.next(), /database not found: db/);
  const busy = open("cpu");
  await db.ask("DROP DATABASE db; CREATE DATABASE db");
  await ended;
  await assert.rejects(busy.next(), /database not found: db/);
  assert.equal(streams.count, 0);
  assert.equal((await waiting.next()).done, true);
  await db.engine.close();
});

test("fill() in a stream gives windows of hosts that have stopped", async () => {
  const db = await openSeriesEngine();
  const { streams } = db.engine.seriesWork;
  await db.write("cpu,host=old v=7 -7200", "cpu,host=gone v=9 -200000");
  const taken: string[] = [];
  let token = "";
  const follow = (fill: string, from?: string) => {
    const text = `SELECT mean(v) FROM cpu GROUP BY time(10s), host FILL(${fill})`;
    const at = from === undefined ? {} : { token: from };
    const stream = streams.open({ text, database: "db", ...at });
    void (async () => {
      for await (const item of stream) {
        ({ token } = item);
        if (item.kind === "gap") taken.push("gap");
        else {
          for (const [time, value] of item.chunk.rows) {
            const second = (BigInt(String(time)) - BigInt(db.at(0))) / 1_000_000_000n;
            taken.push(`${second} ${item.chunk.tags[0]?.[1]} ${value}`);
          }
        }
      }
    })();
    return stream;
  };
  const stream = follow("null");
  await db.write("cpu,host=a v=1 1", "cpu,host=b v=2 1");
  await db.pass(11_000);
  assert.deepEqual(taken.splice(0), ["0 a 1", "0 b 2", "0 old null"]);
  await db.write("cpu,host=a v=3 12");
  await db.pass(20_000);
  const silent = ["10 b null", "10 old null", "20 a null", "20 b null", "20 old null"];
  assert.deepEqual(taken.splice(0).toSorted(), ["10 a 3", ...silent]);
  await stream.return?.();
  await db.pass(10_000);
  const again = follow("previous", token);
  await db.pass(0);
  assert.deepEqual(taken.splice(0).toSorted(), ["30 a 3", "30 b 2", "30 old 7"]);
  await again.return?.();
  const linear = follow("linear");
  await db.write("cpu,host=a v=6 42");
  await db.pass(10_000);
  taken.splice(0);
  await db.pass(20_000);
  await db.write("cpu,host=a v=12 72");
  await db.pass(10_000);
  const between = taken.splice(0).filter((row) => row.includes("a"));
  assert.deepEqual(between, ["50 a null", "60 a null", "70 a 12", "50 a 8", "60 a 10"]);
  await linear.return?.();
  await db.engine.close();
});

test("fill() in a stream covers hosts that are known only from late points", async () => {
  const db = await openSeriesEngine();
  const text = "SELECT count(v) FROM m GROUP BY time(5s), host FILL(0)";
  const stream = db.engine.seriesWork.streams.open({ text, database: "db" });
  const taken: string[] = [];
  void (async () => {
    for await (const item of stream) {
      if (item.kind === "gap") continue;
      for (const [time, value] of item.chunk.rows) {
        const second = (BigInt(String(time)) - BigInt(db.at(0))) / 1_000_000_000n;
        taken.push(`${second} ${item.chunk.tags[0]?.[1]} ${value}`);
      }
    }
  })();
  await db.pass(15_000);
  await db.write("m,host=late v=1 7");
  await db.pass(1000);
  assert.deepEqual(taken.splice(0), ["5 late 1", "10 late 0"]);
  await db.write("m,host=late v=1 8");
  await db.pass(5000);
  assert.deepEqual(taken.splice(0).toSorted(), ["15 late 0", "5 late 2"]);
  await stream.return?.();
  await db.engine.close();
});

test("fill() in a stream reports silent hosts, whatever other clauses the statement has", async () => {
  const db = await openSeriesEngine();
  const by = "FROM m GROUP BY time(10s), host";
  const all = ["0 a 1", "0 b 7", "10 a 2", "10 b 0", "20 a 9", "20 b 0"];
  const cases = {
    [`count(v) ${by} FILL(0) HAVING count = 0`]: ["10 b 0", "20 b 0"],
    [`count(distinct(v)) ${by} FILL(0) HAVING count = 0`]: ["10 b 0", "20 b 0"],
    [`max(v) ${by} FILL(null) HAVING max(v) > 5`]: ["0 b 7", "20 a 9"],
    [`max(*) ${by} FILL(previous) HAVING max_v > 5`]: ["0 b 7", "10 b 7", "20 a 9", "20 b 7"],
    [`max(v) ${by} FILL(0) LIMIT 1`]: all,
    [`max(v) ${by} FILL(0) ORDER BY time DESC`]: all,
    [`top(v, 1) ${by} FILL(0)`]: ["1 a 1", "1 b 7", "11 a 2", "21 a 9"],
  };
  const taken: Record<string, string[]> = {};
  for (const select of Object.keys(cases)) {
    const stream = db.engine.seriesWork.streams.open({ text: `SELECT ${select}`, database: "db" });
    const rows: string[] = (taken[select] = []);
    void (async () => {
      for await (const item of stream) {
        if (item.kind === "gap") continue;
        for (const [time, value] of item.chunk.rows) {
          const second = (BigInt(String(time)) - BigInt(db.at(0))) / 1_000_000_000n;
          rows.push(`${second} ${item.chunk.tags[0]?.[1]} ${value}`);
        }
      }
    })();
  }
  await db.write("m,host=a v=1 1", "m,host=b v=7 1", "m,host=a v=2 11", "m,host=a v=9 21");
  await db.pass(31_000);
  for (const rows of Object.values(taken)) rows.sort();
  assert.deepEqual(taken, cases);
  await db.engine.close();
});

test("a warning is logged for a stream whose client does not read", async () => {
  const db = await openSeriesEngine();
  const stream = db.engine.seriesWork.streams.open({ text: "SELECT v FROM m", database: "db" });
  await db.write("m v=1 1");
  await stream.next();
  await db.pass(2 * minuteMs);
  void stream.next();
  await db.pass(minuteMs);
  const title = 'Stream "SELECT v FROM m" on db';
  assert.deepEqual(db.warnings, [`${title} is 60 s behind`, `${title} has caught up`]);
  await db.engine.close();
});
