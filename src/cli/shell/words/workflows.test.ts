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
});
