import assert from "node:assert/strict";
import { test } from "node:test";
import { runCommand } from "../../test/support/server-process.ts";

test("cronosdb cluster reports errors in one line", async () => {
  const cases = [
    [["cluster", "status", "http://127.0.0.1:1"], 1, /^cronosdb: No answer from http:.*\n$/],
    [["cluster", "transfer", "a b"], 1, /^cronosdb: URL must be as http:.*\n$/],
    [["cluster", "stat"], 2, /stat/],
  ] as const;
  for (const [args, code, text] of cases) {
    const ended = await runCommand(args);
    assert.equal(ended.code, code, ended.stderr);
    assert.match(ended.stderr, text);
  }
});
