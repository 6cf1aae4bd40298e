import assert from "node:assert/strict";
import { test } from "node:test";
import { formatCpuCost, parseCpuMicros } from "./forwarding-cost.ts";

test("parseCpuMicros() sums system and user time, excluding child processes", () => {
  const info = "# CPU\r\nused_cpu_sys:0.500000\r\nused_cpu_user:2.250000\r\n";
  assert.equal(parseCpuMicros(`${info}used_cpu_user_children:9.000000\r\n`), 2_750_000);
  assert.equal(parseCpuMicros("# CPU\r\n"), 0);
});

test("formatCpuCost() shows the ratio, or explains why it is unavailable", () => {
  const shown = formatCpuCost({ directUs: 10, forwardedUs: 12.5 });
  assert.equal(shown, "10.0 µs direct, 12.5 µs forwarded (1.25 ×)");
  assert.match(formatCpuCost(null), /^not available: .*no CPU time/);
});
