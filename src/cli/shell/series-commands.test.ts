import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../test/support/shell-fixture.ts";

test("InfluxQL can span several lines, and runs in the database selected with use", async (t) => {
  const { prompt } = await shellFixture(t);
  const shell = await prompt();
  assert.match(await shell.enter("SELECT v FROM cpu;"), /run use NAME first/);
  assert.equal(await shell.enter("CREATE DATABASE home;"), "OK");
  assert.equal(await shell.enter("use hmoe"), "No database hmoe: did you mean home?");
  await shell.enter("use home");
  await shell.enter("INSERT cpu,host=a v=1.5 1500000000");
  await shell.enter("INSERT cpu,host=b v=20 2000000000");
  await shell.enter("SELECT v");
  assert.match(shell.text, /\n {8}\.\.\.> $/);
  await shell.enter("FROM cpu GROUP BY host");
  assert.deepEqual((await shell.enter("")).split("\n"), [
    "cpu host=a",
    "time                     v",
    "1970-01-01 00:00:01.5  1.5",
    "",
    "cpu host=b",
    "time                  v",
    "1970-01-01 00:00:02  20",
  ]);
  await shell.type(
    "SHOW USERS; /* a */ drop measurement cpu;\r",
    /DROP MEASUREMENT cpu in home cannot be undone\. Continue\? \[y\/N\] $/,
  );
  await shell.enter("y");
  assert.match(await shell.enter("SELECT v FROM cpu;"), /No rows$/);
});
