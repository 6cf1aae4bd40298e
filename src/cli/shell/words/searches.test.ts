import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../../test/support/shell-fixture.ts";

test("pending and find read all pages, and accept filters", async (t) => {
  const { api, ids, prompt } = await shellFixture(t);
  const events = Array.from({ length: 1100 }, (_, n) => {
    return {
      id: `e${n}`,
      payload: `text ${n}.`,
      delayMs: (n + 1) * 3_600_000,
      meta: { k: `${n % 500}` },
    };
  });
  await api("POST", "topics/mail/events/batch", { events });
  assert.equal(new Set(await ids("pending")).size, 1100);
  assert.equal((await ids("pending mail limit 1001")).length, 1001);
  assert.deepEqual(await ids("pending mail next 150m"), ["e0", "e1"]);
  assert.deepEqual(await ids("find k=7 prefix e5"), ["e507"]);
  assert.deepEqual(await ids("find mail text 1099."), ["e1099"]);
  assert.deepEqual(await ids("find state dead"), []);
  const shell = await prompt({ size: { columns: 100, rows: 4 } });
  assert.match(
    await shell.type("pending mail\r", /stop --/),
    /\nid +due +tags +payload\ne0 .*\ne1 .*\n-- more/,
  );
  await shell.type("q", /> $/);
});

test("dead lists dead letters, or counts them by error", async (t) => {
  const { bury, ids, output, cronosdb } = await shellFixture(t);
  await bury("mail", { a: "SMTP from 10.0.0.1", b: "SMTP from 10.0.0.2", c: "=\x1b[2J" });
  assert.deepEqual(await ids("dead mail mailer error SMTP*"), ["a", "b"]);
  assert.match(await output("dead id c"), /^mail\tmailer\tc\t\S+Z\t1\t'=\\x1b\[2J\n$/);
  assert.match(await output("dead by error"), /^2\tmail\tmailer\tSMTP from \*\t/);
  assert.equal((await cronosdb("dead by error text a")).status, 2);
});
