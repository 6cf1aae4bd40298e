import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../../test/support/shell-fixture.ts";

test("a bulk change shows its count first, and affects no more events than that", async (t) => {
  const { bury, prompt, ids } = await shellFixture(t);
  await bury("mail", { a: "SMTP 1", b: "SMTP 2", c: "other" });
  const shell = await prompt();
  const question = /2 dead letters \(.*\) will be deleted\. Continue\? \[y\/N\] $/;
  await shell.type('purge mail error "SMTP*"\r', question);
  assert.equal(await shell.enter("no"), "Nothing was done");
  await shell.type('purge mail error "SMTP*"\r', question);
  await bury("mail", { late: "SMTP 3" });
  assert.equal(await shell.enter("y"), "Deleted 2 dead letters");
  assert.deepEqual(await ids("dead"), ["c", "late"]);
  assert.equal(await shell.enter("purge mail id a"), "0 dead letters");
});

test("in a pipe a change needs --yes, and a whole topic needs all", async (t) => {
  const { output, cronosdb, ids } = await shellFixture(t);
  for (const id of ["a", "b", "c"]) await output(`publish mail ${id} x in 1h k=${id}`);
  const unasked = await cronosdb("cancel mail a");
  assert.equal(unasked.status, 2);
  assert.match(unasked.stderr, /1 event \(a\) will be cancelled\. Nothing was done: add --yes/);
  for (const args of [
    ["cancel", "mail"],
    ["cancel", "mail", ""],
    ["move", "mail", "all"],
  ]) {
    assert.equal((await cronosdb([...args, "--yes"])).status, 2);
  }
  assert.match(await output("cancel mail count --yes"), /^3 events/);
  assert.equal(await output("cancel mail a --yes"), "Cancelled 1 event\n");
  assert.match(await output("move mail k=b in 3d --yes"), /^Moved 1 event to /);
  assert.deepEqual(await ids("pending next 1d"), ["c"]);
  assert.equal(await output("cancel mail all --yes"), "Cancelled 2 events\n");
});

test("a delayed retry is a task that can be paused and stopped", async (t) => {
  const { bury, output, ids } = await shellFixture(t);
  await bury("mail", { a: "no" });
  const started = await output("retry mail mailer in 1h rate 10/s --yes");
  const [, id] = /^Task (\d+)\. Stop it with: cronosdb task stop \1\n$/.exec(started) ?? [];
  assert.match(await output("tasks"), new RegExp(`^${id}\tretry\tmail\trunning\t0\t`));
  for (const [verb, state] of [
    ["pause", "paused"],
    ["resume", "running"],
    ["stop", "stopped"],
  ]) {
    assert.equal(
      await output(`task ${verb} ${id}`),
      `Task ${id} is ${state}, and has changed 0 events\n`,
    );
  }
  assert.match(await output(`task ${id} --output table`), /stopped .* group mailer/);
  assert.equal(await output("retry mail --yes"), "Retried 1 dead letter\n");
  assert.deepEqual(await ids("dead"), []);
});

test("the former commands jobs and job reach the same tasks, and keep their field names", async (t) => {
  const { bury, output } = await shellFixture(t);
  await bury("mail", { a: "no" });
  await output("retry mail in 1h --yes");
  await output("job pause 1");
  for (const [former, current] of [
    ["jobs", "tasks"],
    ["job 1", "task 1"],
  ]) {
    const csv = await output(`${current} --output csv`);
    assert.match(csv, /^task,action,topic,state,changed,started,user\n1,retry,mail,paused,/);
    assert.equal(await output(`${former} --output csv`), csv.replace("task", "job"));
    assert.equal(await output(`${former} --json`), await output(`${current} --json`));
  }
});
