import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../../test/support/shell-fixture.ts";

test("top refreshes the screen until q is pressed, and prints once to a pipe", async (t) => {
  const { api, output, prompt, json } = await shellFixture(t);
  await output("publish mail a x in 1h");
  await api("PUT", "topics/mail/groups/mailer");
  const shell = await prompt();
  await shell.type("top every 100ms\r", /1 topic, 1 group: 1 pending, 0 waiting/);
  await output("publish mail b x");
  await shell.waitForOutput(/^mailer +mail +1 .*\/s .* no workers/m);
  await shell.type("q", /> $/);
  assert.ok(shell.written.stdout.includes("\x1b[?25h\x1b[?1049l"));
  assert.equal(await shell.enter("PING"), "PONG");
  const [{ waiting, perSecond } = {}] = await json("top every 100ms");
  assert.deepEqual([waiting, perSecond], [1, { fired: 0, acknowledged: 0, failed: 0 }]);
});
