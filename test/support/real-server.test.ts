/** Tests how external programs are found, and what happens to a test when one is missing. */
import assert from "node:assert/strict";
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { findServer, requireServer } from "./real-server.ts";

/** Runs `body` with the given environment variables, as if in the integration tier. */
function withEnvironment(values: Readonly<Record<string, string>>, body: () => void): void {
  const { PATH, CI, TEST_SUITE } = process.env;
  const before = { PATH, CI, TEST_SUITE };
  Object.assign(process.env, { TEST_SUITE: "integration" }, values);
  try {
    body();
  } finally {
    for (const [name, value] of Object.entries(before)) {
      if (value === undefined) delete process.env[name];
      else process.env[name] = value;
    }
  }
}

test("findServer() finds an executable on the PATH and ignores other files", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "real-server-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const program = join(folder, "redis-server");
  writeFileSync(program, "");
  withEnvironment({ PATH: folder, CI: "" }, () => {
    assert.notEqual(findServer("redis-server"), program);
    chmodSync(program, 0o755);
    assert.equal(findServer("redis-server"), program);
  });
});

test("requireServer() skips the test with a message, but fails in CI", (t) => {
  const name = "no-such-server" as "nats-server";
  const lines: (string | undefined)[] = [];
  const context = { skip: (line?: string) => lines.push(line) } as unknown as TestContext;
  withEnvironment({ PATH: "", CI: "false" }, () => {
    assert.equal(requireServer(context, name), undefined);
  });
  assert.match(String(lines[0]), /no-such-server is not installed/);
  withEnvironment({ PATH: "", CI: "true" }, () => {
    assert.throws(() => requireServer(t, name), /no-such-server is not installed/);
  });
});

test("a test of the quick tier cannot use a server, even one that is installed", (t) => {
  withEnvironment({ TEST_SUITE: "quick" }, () => {
    assert.throws(() => requireServer(t, "redis-server"), /quick test must not need redis-server/);
  });
});
