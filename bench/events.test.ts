import assert from "node:assert/strict";
import { test } from "node:test";
import { benchEvents, caseNames, formatCheckoutComparison, formatEvents } from "./events.ts";
import { checkoutAt, thisCheckout } from "./support/checkout.ts";

test("benchEvents() runs every case at a small scale without errors", async () => {
  const [result = {}] = await benchEvents(caseNames, { runs: 1, scale: 0.005 });
  for (const name of caseNames) {
    const figures = Object.entries(result[name] ?? {});
    assert.ok(figures.length > 0, name);
    for (const [figure, value] of figures) {
      if (figure === "wrong") assert.equal(value, 0, name);
      else assert.ok(value >= 0 && Number.isFinite(value), `${name}: ${figure} ${value}`);
    }
  }
});

test("formatEvents() marks missed targets", () => {
  const text = formatEvents({ rest: { cpuPercent: 0.25, rssMb: 240 } });
  assert.deepEqual(text.split("\n").slice(2), [
    "| rest | processor, % of a core | ≤ 1 | 0.25 | yes |",
    "| rest | resident memory, MB | ≤ 120 | 240 | **no** |",
  ]);
});

test("benchEvents() alternates between checkouts and returns a result for each", async () => {
  const checkouts = [thisCheckout, checkoutAt(thisCheckout)];
  const results = await benchEvents(["start"], { runs: 2, scale: 0.005, checkouts });
  assert.equal(results.length, 2);
  for (const { start } of results) assert.ok((start?.["readyMs"] ?? 0) > 0);
  assert.throws(() => checkoutAt("/nowhere"), /^Error: No built checkout in \/nowhere/);
});

test("formatCheckoutComparison() shows both values and their ratio", () => {
  const ours = { drain: { ackedPerSecond: 300_000 }, work: { embeddedPerSecond: 50_000 } };
  const theirs = { drain: { ackedPerSecond: 200_000 }, work: { embeddedPerSecond: 100_000 } };
  const lines = formatCheckoutComparison([ours, theirs], ["abc", "def+"]).split("\n");
  assert.deepEqual(
    [lines[0], lines[2], lines[3], lines.at(-1)],
    [
      "|  | what | bar | abc | def+ | ratio |",
      "| drain | fired, delivered, acked/s | ≥ 50,000 | 300,000 | 200,000 | 1.5 |",
      "| work | one process: events/s |  | 50,000 | 100,000 | 0.5 |",
      "| work | lost, early, twice or refused | ≤ 0 | 0 | 0 |  |",
    ],
  );
});
