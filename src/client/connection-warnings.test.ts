import assert from "node:assert/strict";
import { test } from "node:test";
import { CronosError } from "../base/errors.ts";
import { ConnectionLossReporter, HANDOVER_QUIET_MS } from "./connection-warnings.ts";

for (const reason of [
  "Server is shutting down",
  "The process of shard 2 has ended",
  "The leader is unavailable",
]) {
  test(`"${reason}" causes a warning only if no server takes over`, () => {
    const warnings: string[] = [];
    const reporter = new ConnectionLossReporter({ address: "A" }, (text) => warnings.push(text));
    const cause = new CronosError("UNAVAILABLE", reason);
    const refused = new CronosError("UNAVAILABLE", "Refused");
    for (const elapsedMs of [HANDOVER_QUIET_MS - 1, HANDOVER_QUIET_MS]) {
      assert.equal(warnings.length, 0);
      reporter.failed(cause, { cause, elapsedMs: 0 });
      reporter.failed(refused, { cause, elapsedMs });
      reporter.connected();
    }
    assert.deepEqual(warnings, [
      "Connection to A lost, connecting again: Refused",
      "Connected to A again",
    ]);
  });
}
