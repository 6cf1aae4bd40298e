import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { shellFixture } from "../../../test/support/shell-fixture.ts";

test("a script stops at its first failure, and names the line", async (t) => {
  const { script } = await shellFixture(t);
  assert.deepEqual(await script("# a\nSET a x\nSHOW\nUSERS;\nINCR a\nSET a y\n"), {
    status: 1,
    stdout: "OK\n",
    stderr: "cronosdb: Line 5: ERR value is not an integer or out of range\n",
  });
  const saved = Buffer.from("\ufeffGET a\r\nexit\r\nGET b\r\n", "utf16le");
  assert.deepEqual(await script(saved), { status: 0, stdout: "x\n", stderr: "" });
  const open = await script("BEGIN\nSET a z");
  assert.deepEqual([open.status, (await script("GET a")).stdout], [1, "x\n"]);
  assert.match(open.stderr, /ended inside its BEGIN/);
});

test("a typing error gets a suggestion from all three languages", async (t) => {
  const { cronosdb } = await shellFixture(t);
  const hints = { tpoics: "topics", "gte a": "GET", "SELCT v": "SELECT", hgetal: "HGETALL" };
  for (const [line, meant] of Object.entries(hints)) {
    const { status, stderr } = await cronosdb(["shell", "-c", line]);
    assert.deepEqual([status, stderr.split(": ").at(-1)], [2, `did you mean ${meant}?\n`]);
  }
  assert.match((await cronosdb("shell -c PSYNC")).stderr, /PSYNC: help lists them/);
});

test("\\i runs files, and limits their nesting", async (t) => {
  const { script } = await shellFixture(t);
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-script-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "a b.txt");
  writeFileSync(file, `INCR n\n\\i "${file}"\n`);
  const { stdout, stderr, status } = await script(`\\i ${file}`);
  assert.deepEqual([stdout.trim().split("\n").length, status], [8, 2]);
  assert.match(stderr, /a b\.txt, line 2: Scripts are nested more than 8 levels/);
  assert.match((await script(`\\i ${file}x`)).stderr, /No file /);
});
