import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../../test/support/shell-fixture.ts";

test("group shows the limits, and the keys that wait behind a dead letter", async (t) => {
  const { api, bury, output } = await shellFixture(t);
  await api("PUT", "topics/mail/groups/mailer/limits", { perKey: { tag: "to", ordered: true } });
  await output("publish mail a x to=ann");
  await bury("mail", { a: "Rejected" });
  assert.equal(await output("group mail mailer"), "ann\ta\t0\n");
  assert.match(await output("group mail mailer --output table"), /^limits .*"ordered":true/);
});
