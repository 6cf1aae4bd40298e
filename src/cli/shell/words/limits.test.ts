import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../../test/support/shell-fixture.ts";

test("limits set keeps the other limits, and status shows their rejections", async (t) => {
  const { output, cronosdb, json } = await shellFixture(t);
  await output(["shell", "-c", "NAMESPACE CREATE team"]);
  await output("limits set namespace team storageBytes 10GB");
  await output("limits set namespace team pendingevents 1 --namespace team");
  await output("limits set user default connections 50");
  await output("publish mail a x in 1h --namespace team");
  const { status, stderr } = await cronosdb("publish mail b x in 1h --namespace team");
  assert.deepEqual(
    [status, /at most 1 pending events; retry after \d+ ms\n$/.test(stderr)],
    [1, true],
  );
  assert.match(
    await output("limits namespace"),
    /^namespace\tteam\tpendingEvents\t1\t1\t1\n.*\tstorageBytes\t10737418240\t\d+\t0\n$/,
  );
  const text = await output("status --output table");
  assert.match(text, /^ {2}The namespace team was refused once: pendingEvents is 1$/m);
  assert.match(
    text,
    /^limits +3, with 1 refusal\n\nkind .*\nnamespace +team +pendingEvents +1 +1 +1$/m,
  );
  assert.deepEqual(
    (await json("limits set namespace team pendingEvents none")).map(({ limit }) => limit),
    ["storageBytes"],
  );
  assert.equal(
    await output("limits remove namespace team"),
    "The namespace team has no limits now\n",
  );
  assert.deepEqual(
    (await json("limits")).map(({ name }) => name),
    ["default"],
  );
});

test("limits rejects missing or extra arguments", async (t) => {
  const { cronosdb } = await shellFixture(t);
  const wrong = [
    "set user default",
    "set series 5",
    "remove user",
    "user default connections 5",
    "remove user default connections 5",
    "set user default connections 0",
    "set user default series 5",
    "set team a",
  ];
  for (const line of wrong) assert.equal((await cronosdb(`limits ${line}`)).status, 2, line);
});
