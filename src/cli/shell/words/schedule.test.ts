import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../../test/support/shell-fixture.ts";

test("schedule uses the shell's time zone, and asks before it replaces one", async (t) => {
  const { script, cronosdb, output, json } = await shellFixture(t);
  const stored = async () => {
    const [{ cron, timeZone, payload, meta } = {}] = await json("schedules mail");
    return [cron, timeZone, payload, meta];
  };
  await script('schedule mail digest "0 9 * * 1" region=eu {"n": 1}', "--tz", "Berlin");
  assert.match((await cronosdb("schedule mail digest @daily")).stderr, /will be replaced/);
  assert.deepEqual(await stored(), ["0 9 * * 1", "Europe/Berlin", '{"n": 1}', { region: "eu" }]);
  await output("schedule mail digest @daily overlap skip jitter 1m --tz UTC --yes");
  assert.deepEqual(await stored(), ["@daily", "UTC", "null", {}]);
});
