import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { createDroppedSamplesReporter } from "./dropped-samples.ts";

test("createDroppedSamplesReporter() counts every loss, and logs the first of each reason", () => {
  const lines: string[] = [];
  let total = 0;
  const report = createDroppedSamplesReporter({
    clock: new SimulatedClock(),
    warn: (line) => lines.push(line),
    count: ({ count }) => (total += count),
  });
  for (const reason of ["exemplar", "exemplar", "request"] as const) {
    report({ protocol: "otlp", database: "d", reason, count: 2, example: "why" });
  }
  assert.equal(total, 6);
  assert.deepEqual(lines, [
    'OTLP to database "d": 2 dropped (exemplar): why',
    'OTLP to database "d": request refused: why',
  ]);
});
