import assert from "node:assert/strict";
import { test } from "node:test";
import { RealClock } from "../ports/real-clock.ts";
import { SlowLog } from "./slow-log.ts";

const client = { remoteAddress: "127.0.0.1:1", name: "me" };
const words =
  (...texts: readonly string[]) =>
  () =>
    texts.map((text) => Buffer.from(text));

test("SlowLog keeps the newest commands that reached the threshold", () => {
  const log = new SlowLog(new RealClock());
  for (const ms of [9.9, 10, 11, 12]) log.add(ms, words("GET", String(ms)), client);
  assert.deepEqual(
    log.entries.map(({ durationMs }) => durationMs),
    [12, 11, 10],
  );
  log.lengthMax = 1;
  assert.deepEqual(
    log.entries.map(({ id }) => id),
    [2],
  );
  log.slowerThanMs = 0;
  log.add(0, words("PING"), client);
  assert.deepEqual(
    log.entries.map((each) => [String(each.words), each.client, each.clientName]),
    [["PING", "127.0.0.1:1", "me"]],
  );
  log.slowerThanMs = -1;
  log.add(1e6, words("PING"), client);
  assert.equal(log.entries[0]?.durationMs, 0);
  log.clear();
  assert.deepEqual(log.entries, []);
});

test("SlowLog cuts long commands as Redis does", () => {
  const log = new SlowLog(new RealClock());
  log.add(10, words("SET", "a", "x".repeat(130)), client);
  assert.equal(String(log.entries[0]?.words[2]), `${"x".repeat(128)}... (2 more bytes)`);
  log.add(10, words(...Array.from({ length: 40 }, String)), client);
  assert.equal(log.entries[0]?.words.length, 32);
  assert.equal(String(log.entries[0]?.words[31]), "... (9 more arguments)");
});
