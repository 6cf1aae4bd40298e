import assert from "node:assert/strict";
import { test } from "node:test";
import { exportCommand } from "./export-command.ts";
import { importCommand } from "./import-command.ts";

test("exportCommand() has every format that can be imported", () => {
  const [exported, imported] = [exportCommand(), importCommand()].map(({ commands }) => {
    return commands.map((command) => command.name());
  });
  assert.deepEqual(exported, imported);
});

test("exportCommand() requires a target for non-text formats", async () => {
  for (const format of ["redis", "mongodb", "bullmq"]) {
    const command = exportCommand();
    for (const each of command.commands) each.configureOutput({ writeErr: () => {} });
    const run = command.parseAsync([format], { from: "user" });
    await assert.rejects(run, /missing required argument/);
  }
});
