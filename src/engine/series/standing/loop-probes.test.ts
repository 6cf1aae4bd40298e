/** Tests subscription loops on in-memory databases. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSeriesEngine, measurementRows } from "../../../../test/support/series-engine.ts";
import type { SeriesEngine } from "../../../../test/support/series-engine.ts";
import { nextTick } from "../../../../test/support/test-shard.ts";
import type { PointSender } from "./subscription-sender.ts";

/** Servers that are reached as http://a:1 and http://b:1. */
async function openServers() {
  const servers = new Map<string, SeriesEngine>();
  /** Each point that was sent, as "destination value". */
  const sent: string[] = [];
  const send: PointSender = async (destination, { database, policy, lines }) => {
    const name = new URL(destination).hostname;
    sent.push(...Array.from(lines.matchAll(/v=(\d)/g), ([, value]) => `${name} ${value}`));
    const request = { database, policy, lines: Buffer.from(lines) };
    await servers.get(name)?.engine.seriesWrites.write(request);
  };
  const a = await openSeriesEngine(send);
  const b = await openSeriesEngine(send);
  servers.set("a", a).set("b", b);
  const pass = async (ms: number): Promise<void> => {
    await a.pass(ms);
    await b.pass(ms);
    for (let turns = 0; turns < 50; turns++) await nextTick();
  };
  const close = () => Promise.all([a.engine.close(), b.engine.close()]);
  return { a, b, sent, pass, close };
}

async function subscribe(db: SeriesEngine, to: string): Promise<void> {
  assert.equal(await db.ask(`CREATE SUBSCRIPTION s ON db.autogen DESTINATIONS ${to}`), "");
}

const errorOf = (db: SeriesEngine) => db.engine.seriesWork.reports()[0]?.error;

test("a subscription to its own server stops with an error, and other destinations continue", async () => {
  const { a, sent, pass, close } = await openServers();
  await subscribe(a, "ALL 'http://a:1', 'http://b:1'");
  await a.write("m v=1 1");
  await pass(0);
  await a.write("m v=2 2");
  for (let passes = 0; passes < 12; passes++) await pass(30_000);
  assert.deepEqual(sent.toSorted(), ["a 1", "b 1", "b 1", "b 2"]);
  const problem = "cannot send to http://a:1: stopped, because the points loop back to this server";
  assert.equal(errorOf(a), problem);
  assert.deepEqual(a.warnings, [`Subscription "s" on db ${problem}`]);
  await close();
});

test("a loop of two servers stops, and the backlog is sent when the loop is broken", async () => {
  const { a, b, sent, pass, close } = await openServers();
  await subscribe(a, "ALL 'http://b:1'");
  await subscribe(b, "ALL 'http://a:1'");
  await a.write("m v=1 1");
  await pass(0);
  await a.write("m v=2 2");
  for (let passes = 0; passes < 6; passes++) await pass(30_000);
  assert.match(errorOf(a) ?? "", /loop back to this server$/);
  assert.deepEqual(sent, ["b 1", "a 1"]);
  await b.ask("DROP SUBSCRIPTION s ON db.autogen");
  for (let passes = 0; passes < 6; passes++) await pass(30_000);
  assert.equal(errorOf(a), undefined);
  assert.equal((await measurementRows(b, "m")).length, 2);
  await close();
});

test("repeated writes are not a loop, even if servers send each other some points", async () => {
  const { a, b, sent, pass, close } = await openServers();
  await subscribe(a, "ALL 'http://b:1' WHERE host = 'a'");
  await subscribe(b, "ALL 'http://a:1' WHERE host = 'b'");
  for (let writes = 0; writes < 3; writes++) {
    await a.write("m,host=a v=1 1");
    await pass(1000);
  }
  assert.deepEqual([sent, errorOf(a), a.warnings], [["b 1", "b 1", "b 1"], undefined, []]);
  await close();
});
