import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../../test/support/shell-fixture.ts";

test("status shows problems, and only the data that the user may read", async (t) => {
  const { output, json, bury, server } = await shellFixture(t);
  await bury("mail", { a: "SMTP 421" });
  const text = await output("status --output table");
  assert.match(text, /attention\n[^]* {2}1 dead letter in mail, the last .* ago: SMTP 421\n/);
  assert.ok(text.includes(new URL(server.http).host));
  const [{ ready, events } = {}] = await json("status");
  assert.deepEqual([ready, events], [true, { pending: 0, waiting: 0, out: 0, dead: 1 }]);
  await output(["shell", "-c", "ACL SETUSER ann on >a +@event ~*"]);
  const own = await output(`status --server ann:a@${new URL(server.http).host}`);
  assert.match(own, /^events\t0 pending/m);
  assert.doesNotMatch(own, /^server/m);
});

test("reload says what has changed, what needs a restart, and what is wrong", async (t) => {
  const flags: Record<string, string> = {};
  const { output, cronosdb } = await shellFixture(t, flags);
  assert.equal(await output("reload"), "Reloaded: no setting has changed\n");
  Object.assign(flags, { "log-level": "warn", "node-id": "other" });
  assert.equal(await output("reload"), "log-level was info, is warn\nnode-id needs a restart\n");
  flags["log-level"] = "loud";
  const { status, stderr } = await cronosdb("reload");
  assert.deepEqual([status, /No setting was changed: .*loud/.test(stderr)], [1, true]);
});
