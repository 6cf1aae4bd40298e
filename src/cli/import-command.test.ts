import assert from "node:assert/strict";
import { test } from "node:test";
import { importCommand } from "./import-command.ts";

/** Returns the error for a command line that is rejected before any input is read. */
async function errorOf(...args: readonly string[]): Promise<unknown> {
  const command = importCommand();
  for (const each of command.commands) each.configureOutput({ writeErr: () => {} });
  return command.parseAsync(args, { from: "user" }).then(
    () => assert.fail("It was not refused"),
    (error: unknown) => (error instanceof Error ? error.message : error),
  );
}

test("importCommand() rejects values that are not among the choices", async () => {
  assert.match(String(await errorOf("csv", "-", "--dates", "ymd")), /ymd.*Use one of dmy, mdy/);
  assert.match(String(await errorOf("csv", "-", "--decimal", ";")), /Use one of \., ,/);
  assert.match(
    String(await errorOf("influx", "-", "--precision", "ns")),
    /one of n, u, ms, s, m, h/,
  );
  assert.match(String(await errorOf("ndjson", "-", "--decimal", ",")), /unknown option/);
});
