import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../../test/support/shell-fixture.ts";

test("a run is started, signalled, listed and cancelled", async (t) => {
  const { output, cronosdb, ids } = await shellFixture(t);
  assert.equal(await output('workflow start trial a/1 {"n":1}'), "Started run a/1 of trial\n");
  assert.match(await output("workflow start trial a/1"), /nothing was started/);
  assert.match((await cronosdb("signal trial a/1 paid pro")).stderr, /must be JSON/);
  await output('signal trial a/1 paid\x07 "pro"');
  const text = await output("steps trial a/1 --output table");
  assert.match(text, /^input +\{"n":1\}\nsignal +paid\\x07 at .*: "pro"$/m);
  assert.match(await output("workflows"), /^trial\t/);
  assert.equal((await cronosdb("workflow retry trial a/1")).status, 1);
  assert.match((await cronosdb("workflow cancel trial a/1")).stderr, /add --yes/);
  assert.deepEqual(await ids("runs trial cancelled"), []);
  await output("workflow cancel trial a/1 --yes");
  assert.deepEqual(await ids("runs trial cancelled"), ["a/1"]);
  assert.equal((await cronosdb("signal trial a/1 paid")).status, 1);

  await output("workflow start trial b 1 in 2h priority 3 tenant=x");
  for (const data of [1, 2]) await output(`signal trial b paid ${data} id once`);
  assert.match(
    await output("steps trial b --json"),
    /"priority":3.*"startAt".*"data":1,"at":\d+}]/,
  );
  assert.equal(await output("workflow fork trial b as c"), "Forked run b of trial as c\n");
  assert.match(await output("runs trial newest tenant=x from 1h ago"), /^c\t.*\nb\t.*\n$/);
  assert.match((await cronosdb("workflow fork trial b as d step x")).stderr, /has no step "x"/);
  assert.match((await cronosdb("workflow cancel trial b force")).stderr, /takes no force/);
  await output("workflow cancel trial b no-undo --yes");
});
