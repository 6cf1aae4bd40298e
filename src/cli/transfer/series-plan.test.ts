import assert from "node:assert/strict";
import { test } from "node:test";
import { openNdjsonSource } from "./ndjson-source.ts";
import { inferRowToPointMapping } from "./series-plan.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import { TransferProgressTracker } from "./transfer-progress-tracker.ts";

test("inferRowToPointMapping() chooses the types from all rows", async () => {
  const source = openNdjsonSource(async function* () {
    yield `${'{"time":1700000000,"v":1}\n'.repeat(2000)}{"time":1700000000,"v":1.5,"host":"a"}`;
  });
  const place = { database: "d", measurement: "m" };
  const target = { ...place, types: new Map(), stored: new Map(), isDryRun: true };
  const tally = new TransferProgressTracker("points", { write: undefined, now: () => 0 });
  const layout = await inferRowToPointMapping({
    link: new TransferHttpClient({}),
    source,
    target,
    tally,
  });
  assert.deepEqual(Object.fromEntries(layout?.types ?? []), { v: "float", host: "tag" });
});
