import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../test/support/shell-fixture.ts";
import { completeLine } from "./complete-line.ts";
import { ShellSession } from "./session.ts";

test("completeLine() offers commands, keywords and names from the server", async (t) => {
  const { script, machine, bury, prompt } = await shellFixture(t);
  await bury("emails", { "a 1": "no" });
  const data = [
    "CREATE DATABASE home;",
    "use home",
    "INSERT my\\ cpu,host=a load=1",
    "SET user:1 a",
    String.raw`SET "user:\x1b" a`,
    "NAMESPACE CREATE shop.eu",
  ];
  assert.equal((await script(data.join("\n"))).status, 0);
  const session = new ShellSession(machine(), { db: "home" });
  t.after(() => session.close());
  const scheduleCommands = ["set", "list", "pause", "resume", "run", "delete"].map(
    (verb) => `schedule.${verb}`,
  );
  const cases = {
    sched: ["schedules", "schedule", ...scheduleCommands],
    timel: ["timeline "],
    HGETA: ["HGETALL "],
    zpopm: ["zpopmin", "zpopmax"],
    "XGROUP DES": ["DESTROY "],
    "\\t": ["\\t", "\\timing", "\\tz"],
    "\\tz Berl": ["Berlin "],
    "use h": ["home "],
    "dead e": ["emails "],
    "retry emails ": ["mailer "],
    "retry emails mailer ra": ["rate "],
    "dead emails by ": ["error "],
    "show emails ": ['"a 1" '],
    "show dat": ["databases "],
    "limits set user ": ["default "],
    "limits us": ["user "],
    "task st": ["stop "],
    "GET us": ["user:1 "],
    "client li": ["list "],
    "NAMESPACE USE shop.": ["shop.eu "],
    "SELECT * FROM m": ['"my cpu" '],
    "SELECT mean(lo": ["load "],
    'SELECT * FROM "my cpu" WHERE h': ["host "],
    'find "open': [],
  };
  for (const [line, expected] of Object.entries(cases)) {
    assert.deepEqual((await completeLine(session, line))[0], expected, line);
  }
  const shell = await prompt();
  await shell.type("groups e", /groups e/);
  await shell.type("\t", /mails /);
  assert.match(await shell.enter(""), /^mailer {2}emails/m);
});
