import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../../test/support/shell-fixture.ts";

test("topics, groups and schedules list each item with its paused state", async (t) => {
  const { output, bury, api, json, prompt } = await shellFixture(t);
  const shell = await prompt();
  assert.match(await shell.enter("topics"), /^No topics yet/);
  await bury("mail", { a: "no" });
  await api("PUT", "topics/mail/schedules/daily", { cron: "30 6 29 2 *", payload: "x" });
  await output("publish mail b x at 2100-01-01T00:00:00Z");
  assert.equal(await output("pause mail"), "Topic mail is paused\n");
  assert.match(
    await output("topics"),
    /^mail\t1\t2100-01-01T00:00:00.000Z\t0\t\t0\t1\t1\tpaused\n$/,
  );
  assert.equal(await output("groups"), "mailer\tmail\t0\t\t1\t0\n");
  await output("pause mail mailer");
  assert.match(await shell.enter("groups mail"), /^mailer +mail +0 .*\/s .*\/s +1 +0 +paused$/m);
  await output("pause mail schedule daily");
  assert.match(await output("schedules"), /^mail\tdaily\t30 6 29 2 \*\tUTC\t.*\t0\tpaused\n$/);
  for (const what of ["mail", "mail mailer", "mail schedule daily"]) await output(`resume ${what}`);
  for (const list of ["topics", "groups", "schedules"]) {
    assert.deepEqual(
      (await json(list)).map(({ paused }) => paused),
      [false],
    );
  }
});

test("pause and resume do not create a topic or group from a mistyped name", async (t) => {
  const { bury, cronosdb, json } = await shellFixture(t);
  await bury("mail", { a: "no" });
  for (const line of ["pause mial", "resume mial", "pause mail mialer", "pause mial mailer"]) {
    const { status, stderr } = await cronosdb(line);
    assert.deepEqual([status, /mial/.test(stderr)], [1, true], line);
  }
  assert.deepEqual([(await json("topics")).length, (await json("groups")).length], [1, 1]);
});
