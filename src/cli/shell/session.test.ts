import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { ShellMachine } from "../../../test/support/shell-machine.ts";
import { ShellSession } from "./session.ts";
import type { SessionOptions } from "./session.ts";

test("ShellSession takes the user from flags, the URL and the environment", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-session-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const passwordFile = join(folder, "password");
  writeFileSync(passwordFile, "\ufefffile\r\nmore");
  const loginOf = (options: SessionOptions, env = {}): string => {
    return Object.values(
      new ShellSession(new ShellMachine({ env }), options).link.login ?? {},
    ).join();
  };
  const env = { CRONOS_PASSWORD: "variable" };
  assert.equal(loginOf({}), "");
  assert.equal(loginOf({}, env), "default,variable");
  assert.equal(loginOf({}, { ...env, CRONOS_URL: "http://ann@localhost" }), "ann,variable");
  assert.equal(loginOf({ server: "ann:p%40ss@localhost" }, env), "ann,p@ss");
  assert.equal(loginOf({ server: "ann:a@localhost", user: "bob", passwordFile }, env), "bob,file");
  assert.throws(() => loginOf({ passwordFile: folder }), /Cannot read the password in .*: EISDIR/);
  assert.throws(() => loginOf({ server: "ann:%@localhost" }), /expected %25 for %/);
  assert.throws(() => loginOf({ server: "redis://ann:a@localhost" }), /URL redis:\/\/localhost: /);
});

test("CommandContext.get() retries a rate-limited request a bounded number of times", async (t) => {
  let refusals = 2;
  const server = createServer((_request, answer) => {
    if (refusals-- > 0) answer.writeHead(429, { "retry-after": "0" });
    answer.end("7");
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const session = new ShellSession(new ShellMachine(), { server: `127.0.0.1:${port}` });
  t.after(() => (session.close(), server.close()));
  assert.equal(await session.run((run) => run.get("/")), 7);
  refusals = Infinity;
  await assert.rejects(
    session.run((run) => run.get("/")),
    { status: 429 },
  );
});
