import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../../test/support/shell-fixture.ts";
import { tokenizePromqlArguments } from "../promql-tokens.ts";

test("promql prints instant and range queries, and their errors", async (t) => {
  const shell = await (await shellFixture(t)).prompt();
  assert.match(await shell.enter("promql up"), /run use NAME first/);
  await shell.enter("CREATE DATABASE home;");
  await shell.enter("use home");
  await shell.enter("INSERT cpu,host=a load=1.5 1600000000000000000");
  await shell.enter("INSERT cpu,host=b load=20 1600000000000000000");
  const to = "to 2020-09-13T12:28:00Z";
  assert.deepEqual((await shell.enter(`promql cpu_load{host=~"a|b"} ${to}`)).split("\n"), [
    "cpu_load",
    "host  time                 value",
    "a     2020-09-13 12:28:00    1.5",
    "b     2020-09-13 12:28:00     20",
  ]);
  const range = await shell.enter(`promql sum(cpu_load) from 2020-09-13T12:26:00Z ${to} every 1m`);
  assert.match(range, /^time +value\n.* 12:27:00 +21\.5\n.* 12:28:00 +21\.5$/);
  assert.match(await shell.enter("promql -1 / 0"), /-Inf$/);
  assert.equal(await shell.enter("promql cpu_load"), "No series");
  assert.match(await shell.enter("promql rate(cpu_load)"), /range vector/);
  assert.match(await shell.enter("promql 1 every 1m"), /every needs a range/);
});

test("a keyword ends the query only where PromQL cannot continue", () => {
  const split = (text: string) => tokenizePromqlArguments(text).map((token) => token.text);
  for (const query of [
    'up{a="x last 1h"}',
    "sum by (from, to ) (mail)",
    "a or last > 1",
    "a + to * 2",
  ]) {
    assert.deepEqual(split(`${query} last 1h`), [query, "last", "1h"]);
    assert.deepEqual(split(`'${query}' --json`), [query, "--json"]);
  }
});
