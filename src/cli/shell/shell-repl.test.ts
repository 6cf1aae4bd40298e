import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { shellFixture } from "../../../test/support/shell-fixture.ts";

test("the prompt prints a greeting, keeps history, edits commands and restores the terminal", async (t) => {
  const { prompt } = await shellFixture(t);
  const home = mkdtempSync(join(tmpdir(), "cronosdb-home-"));
  t.after(() => rmSync(home, { recursive: true }));
  const shell = await prompt({ env: { HOME: home, EDITOR: "sed -i s/one/two/" } });
  assert.match(shell.text, /^CronosDB \S+ at 127\.0\.0\.1:\d+, user default, times in UTC\n/);
  for (const line of ["AUTH a secret", "secret", "ECHO one"]) await shell.enter(line);
  assert.equal(await shell.enter("\\e"), "ECHO two\ntwo");
  await shell.enter("SELECT");
  await shell.type("half\x03", /\^C\nglobal> $/);
  shell.stdin.write("\x04");
  assert.deepEqual([await shell.status, shell.isRaw], [0, false]);
  assert.equal(
    readFileSync(join(home, ".local/state/cronosdb/history"), "utf8"),
    "ECHO one\n\\e\n",
  );
});

test("pasted lines run until one fails", async (t) => {
  const { prompt } = await shellFixture(t);
  const shell = await prompt();
  await shell.type("SET a x\rINCR a\rSET a y\r", /was not run\nglobal> $/);
  assert.equal(await shell.enter("GET a"), "x");
});

test("the prompt asks for a password, and does not show it", async (t) => {
  const { machine } = await shellFixture(t, { requirepass: "s3cret" });
  const terminal = machine({ size: { columns: 80, rows: 24 } });
  const status = terminal.run("shell");
  await terminal.waitForOutput(/Password of default: $/);
  await terminal.type("wrong\r", /Password of default: $/);
  await terminal.type("s3crex\x7ft\r", /global> $/);
  assert.equal(await terminal.enter("BEGIN"), "OK");
  terminal.stdin.write("exit\r");
  assert.equal(await status, 0);
  assert.doesNotMatch(terminal.written.all, /s3cre/);
  assert.match(terminal.text, /transaction is rolled back/);
});
