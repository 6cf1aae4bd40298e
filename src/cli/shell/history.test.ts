import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { test } from "node:test";
import { CommandHistory } from "./history.ts";

function fileFor(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-history-"));
  t.after(() => rmSync(folder, { recursive: true }));
  return join(folder, "history");
}

test("CommandHistory saves no passwords, and its file is private", (t) => {
  const file = fileFor(t);
  writeFileSync(file, "old\n", { mode: 0o644 });
  const history = new CommandHistory(file, assert.fail);
  const secret = [
    "auth x",
    '"AUTH" a x',
    "HELLO 3 AUTH a x",
    "ACL SETUSR a >x",
    "acl setuser a on",
    "CONFIG SET requirepass x",
    "SET PASSWORD FOR a = 'x';",
    "CREATE -- him\nUSER a WITH PASWORD 'x';",
    "CREATE SUBSCRIPTION s ON a.b DESTINATIONS ALL 'http://a:x@b';",
    " SET a x",
  ];
  for (const line of ["GET auth:1", "GET auth:1", ...secret, "SELECT v -- why\n  FROM m;"])
    history.add(line, true);
  history.add("hunter2", false);
  assert.equal(readFileSync(file, "utf8"), "old\nGET auth:1\nSELECT v FROM m;\n");
  assert.equal(statSync(file).mode & 0o777, 0o600);
  assert.equal(history.lines.length, secret.length + 4);
  assert.deepEqual(new CommandHistory(file, assert.fail).lines, [
    "SELECT v FROM m;",
    "GET auth:1",
    "old",
  ]);
});

test("CommandHistory trims its file, and works without one", (t) => {
  const file = fileFor(t);
  writeFileSync(file, Array.from({ length: 2500 }, (_, n) => `GET ${n}\n`).join(""));
  assert.equal(new CommandHistory(file, assert.fail).lines[0], "GET 2499");
  assert.equal(readFileSync(file, "utf8").split("\n").length, 1001);
  const warnings: string[] = [];
  const history = new CommandHistory(join(file, "below"), (text) => warnings.push(text));
  history.add("topics", true);
  assert.deepEqual([history.lines, warnings.length], [["topics"], 1]);
});
