import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../../test/support/shell-fixture.ts";

test("show prints an event's history, or suggests ids with the given prefix", async (t) => {
  const { bury, output, cronosdb } = await shellFixture(t);
  await bury("mail", { "a/1": "SMTP\x07 421\nat line 2" });
  const text = await output("show mail a/1 --output table");
  assert.match(text, /^a\/1 in mail has failed permanently\ndue /);
  assert.match(text, /^in mailer +dead after 1 failure: SMTP\\x07 421\n +at line 2\n/m);
  assert.match(text, / {2}dead in mailer, attempt 1.*: SMTP/);
  assert.match(await output("show mail a/1"), /^mail\ta\/1\t\S+Z\tdead\t\ta\/1\n$/);
  assert.match((await cronosdb("show mail a")).stderr, /in topic mail: did you mean a\/1\?/);
  assert.match((await cronosdb("show mial a")).stderr, /does not exist: did you mean mail\?/);
});
