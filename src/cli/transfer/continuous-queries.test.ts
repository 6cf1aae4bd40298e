import assert from "node:assert/strict";
import { test } from "node:test";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { createContinuousQueries } from "./continuous-queries.ts";

test("createContinuousQueries() predicts that a query with a syntax error is refused", async () => {
  const select = "SELECT max(v) INTO o FROM m GROUP BY time(1h)";
  const valid = { text: `CREATE CONTINUOUS QUERY q ON d BEGIN ${select} END`, place: "A" };
  const queries = [valid, { text: "CREATE CONTINUOUS QUERY r ON d BEGIN END", place: "B" }];
  const summary = await runAndSummarize(async (tally) => {
    const created = await createContinuousQueries(
      { link: undefined, isDryRun: true },
      queries,
      tally,
    );
    assert.deepEqual(created, [valid]);
  });
  assert.match(summary, /1 refused\nB: /);
});
