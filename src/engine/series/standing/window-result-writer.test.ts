/** Tests that recomputed windows are compared with the target in batches. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseQuery } from "../../../influxql/parse.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import type { ContinuousQueryDependencies } from "./continuous-dependencies.ts";
import type { TimeSpan } from "./continuous-schedule.ts";
import { IntoTargetLock } from "./target-lock.ts";
import { createWindowResultWriter } from "./window-result-writer.ts";

test("createWindowResultWriter() takes more groups at once as long as they have few values", async () => {
  const [select] = parseQuery("SELECT sum(v) INTO t FROM cpu GROUP BY time(10u)");
  assert.ok(select?.kind === "select");
  const write = createWindowResultWriter(select, {
    place: { database: "db", policy: "" },
    interval: { ns: 10n, months: 0, offsetNs: 0n, zone: undefined },
    // Without rows and groups to check, nothing is written or read.
    parts: { lock: new IntoTargetLock() } as ContinuousQueryDependencies,
  });
  const spans: string[] = [];
  async function* rowsOf({ from, to }: TimeSpan): AsyncGenerator<SeriesChunk> {
    spans.push(`${from}-${to}`);
    yield* [];
  }
  await write({ from: 0n, to: 100n }, { rowsOf, ownersOf: async () => [] });
  assert.deepEqual(spans.splice(0), ["0-10", "10-30", "30-70", "70-100"]);
  await write({ from: 0n, to: 100n }, { rowsOf });
  assert.deepEqual(spans, ["0-100"]);
});
