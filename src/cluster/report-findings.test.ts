import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import type { BrokerDiagnostic } from "./broker-findings.ts";
import { BrokerFindingsReporter } from "./report-findings.ts";

test("BrokerFindingsReporter reports each finding once for as long as it persists", async () => {
  const clock = new SimulatedClock();
  const warnings: string[] = [];
  let findings: readonly BrokerDiagnostic[] = [
    { kind: "few copies", text: "few" },
    { kind: "late copies", text: "late" },
  ];
  const reporter = new BrokerFindingsReporter({
    clock,
    report: async () => ({ servers: [], streams: [], findings }),
    warn: (message) => void warnings.push(message),
  });
  await clock.advance(1_000);
  assert.deepEqual(warnings, ["few"]);
  await clock.advance(200_000);
  assert.deepEqual(warnings, ["few", "late"]);
  findings = [];
  await clock.advance(60_000);
  findings = [{ kind: "few copies", text: "few" }];
  await clock.advance(60_000);
  assert.deepEqual(warnings, ["few", "late", "few"]);
  reporter.close();
  await clock.advance(600_000);
});
