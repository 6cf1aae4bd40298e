import assert from "node:assert/strict";
import { test } from "node:test";
import { MeasurementWriteValidator } from "./write-rules.ts";

test("MeasurementWriteValidator uses the stored type, or else the first type written to each shard group", () => {
  const policy = { name: "p", durationNs: 0n, groupNs: 3_600_000_000_000n };
  const spans = [{ kind: "string", policy: "p", from: 0, to: 5400 } as const];
  const rules = new MeasurementWriteValidator(
    "m",
    policy,
    new Map([["v", { setKind: undefined, spans }]]),
  );
  const points = [
    [5399, "float", false],
    [5400, "integer", true],
    [5401, "float", false],
    [7200, "float", true],
    [7201, "unsigned", true],
  ] as const;
  for (const [second, kind, isAccepted] of points) {
    assert.equal(rules.refusal(second, [{ name: "v", kind }]) === undefined, isAccepted);
  }
  assert.deepEqual(rules.rangeAt(5400), { from: 5400, to: 7200 });
});
