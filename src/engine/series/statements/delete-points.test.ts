import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture, testQueryResults } from "../../../../test/support/query-fixture.ts";
import { CronosError } from "../../../base/errors.ts";
import { PointDeleter } from "../../../models/series/points/deleter.ts";
import { Scheduler } from "../../../ports/scheduler.ts";

const lines = [
  "m,h=a v=1,w=1i 1000000000",
  "m,h=a v=2 2000000000",
  "m,h=b v=3 1000000000",
  "m,h=b v=4 3000000000",
  "n,h=a x=5 1000000000",
].join("\n");
const rows = (...all: readonly string[]): string =>
  `"series":[{"name":"m","columns":["time","v"],"values":[${all.join(",")}]}]`;

testQueryResults("DELETE of points", lines, [
  ["DELETE FROM m WHERE time < 2000000000 AND h = 'a'", ""],
  ["SELECT v FROM m", rows("[1000000000,3]", "[2000000000,2]", "[3000000000,4]")],
  ["DELETE FROM m WHERE v > 3.5", ""],
  ["SELECT v FROM m", rows("[1000000000,3]", "[2000000000,2]")],
  ["DELETE FROM /m/ WHERE v = 2 AND h = 'b' OR v = 9", ""],
  ["SELECT v FROM m", rows("[1000000000,3]", "[2000000000,2]")],
  ["DELETE FROM m WHERE h = 'a' AND v = 2", ""],
  ["SHOW SERIES", '"series":[{"columns":["key"],"values":[["m,h=b"],["n,h=a"]]}]'],
  ["DELETE WHERE time > 0", ""],
  ["SHOW MEASUREMENTS", ""],
]);

const diskFull = "Disk is full";
const partly = `The request was applied only in part: ${diskFull}`;
const failures = [
  ["before its first step", "m", 0, diskFull, 1_000],
  ["within a measurement", "m", 1, partly, "some"],
  ["in its second measurement", "/l|m/", 1, partly, 1_000],
] as const;

for (const [when, source, steps, message, left] of failures) {
  test(`a DELETE that fails ${when} says whether it has removed points`, async (t) => {
    const many = Array.from({ length: 1_000 }, (_, n) => `m,h=h${n} v=1 1`);
    // The first measurement fills exactly one operation.
    const first = Array.from({ length: 256 }, (_, n) => `l,h=h${n} v=1 1`);
    const { ask } = await openQueryFixture([...first, ...many].join("\n"));
    const count = async () =>
      Number(/\[0,(\d+)\]/.exec(await ask("SELECT count(v) FROM m"))?.[1] ?? 0);
    const step = t.mock.method(PointDeleter.prototype, "step");
    step.mock.mockImplementationOnce(() => {
      throw new CronosError("DISK_FULL", diskFull);
    }, steps);
    const statement = `DELETE FROM ${source} WHERE v = 1`;
    assert.ok((await ask(statement)).includes(`"error":"${message}"`));
    const found = await count();
    assert.equal(found > 0 && found < 1_000 ? "some" : found, left);
    assert.doesNotMatch(await ask(statement), /error/);
    assert.equal(await count(), 0);
  });
}

for (const change of ["DROP FIELD debug", "RENAME FIELD debug TO other"]) {
  test(`a DELETE keeps its condition on a field if it is followed by ${change}`, async (t) => {
    const { ask } = await openQueryFixture("m keep=1,debug=1 1\nn keep=1,debug=1 1");
    // The change runs in the pause after the series of the first measurement have been selected.
    const { mock } = t.mock.method(Scheduler.prototype, "join");
    let altered: Promise<string> | undefined;
    mock.mockImplementation(() => async () => {
      if (altered !== undefined) return;
      altered = Promise.resolve("");
      await (altered = ask(`ALTER MEASUREMENT m ${change}`));
    });
    assert.doesNotMatch(await ask("DELETE FROM /m|n/ WHERE debug = 999"), /error/);
    assert.doesNotMatch((await altered) ?? "error", /error/);
    assert.match(await ask("SELECT count(keep) FROM m"), /\[0,1\]/);
  });
}
