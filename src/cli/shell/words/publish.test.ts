import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../../test/support/shell-fixture.ts";

test("publish stores what was typed, once", async (t) => {
  const { output, json, machine, cronosdb } = await shellFixture(t);
  const line = 'publish mail a at 2100-01-31 9:00 region=eu priority -2 {"n": 1.0}';
  const typed = ["shell", "--tz", "Berlin", "-c", line];
  assert.match(await output(typed), /^Published a in mail, due 2100-01-31 09:00:00 \(in \d+d/);
  assert.match(await output(typed), /^mail has a already, .*: nothing was stored/);
  const [{ at, payload, meta, priority } = {}] = await json("show mail a");
  const due = Date.parse("2100-01-31T08:00Z");
  assert.deepEqual([at, payload, meta, priority], [due, '{"n": 1.0}', { region: "eu" }, -2]);
  assert.match(await output("publish mail a x in 2h replace"), /^Replaced a in mail/);
  const piped = machine();
  piped.stdin.end(Buffer.from([0xff, 0]));
  assert.equal(await piped.run("publish", "mail", "file", "-", "--json"), 0);
  const { id } = JSON.parse(piped.written.stdout);
  assert.equal((await json(`show mail ${id}`))[0]?.["payloadBase64"], "/wA=");
  assert.match((await cronosdb("publish mail b file /dev/zero")).stderr, /4 MB at most/);
});
