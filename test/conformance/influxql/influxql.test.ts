/**
 * Compares InfluxQL responses with those recorded from InfluxDB 1.x. If InfluxDB is installed, it
 * runs the queries too, which verifies the recording.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withEngine } from "../../../bench/support/metrics-engines.ts";
import { requireServer } from "../../support/real-server.ts";
import { recordedResponses } from "./answers.ts";
import type { QueryResponse } from "./ask.ts";
import { queryDataset, responseDifference, writeDataset } from "./ask.ts";
import { datasets } from "./datasets.ts";
import type { DatasetName } from "./datasets.ts";
import { deliberateDifferenceReason } from "./deliberate.ts";
import { queriesForDataset } from "./questions.ts";

const answers = recordedResponses();

test("every query has a recorded response", () => {
  const asked = Object.keys(datasets).flatMap((name) => {
    return queriesForDataset(name as DatasetName).map((question) => `${name}: ${question}`);
  });
  const answered = answers.map(({ dataset, question }) => `${dataset}: ${question}`);
  assert.deepEqual(answered, asked);
});

test("CronosDB returns the recorded responses, except for deliberate differences", async () => {
  const found = await withEngine("cronosdb", ({ url }) =>
    differences(url, deliberateDifferenceReason),
  );
  assert.deepEqual(found, []);
});

test("InfluxDB returns the recorded responses", async (t) => {
  if (requireServer(t, "influxd") === undefined) return;
  const found = await withEngine("influxdb", ({ url }) => differences(url, () => undefined));
  assert.deepEqual(found, []);
});

async function differences(
  url: string,
  mayDiffer: (answer: QueryResponse) => string | undefined,
): Promise<string[]> {
  const found: string[] = [];
  let written: DatasetName | undefined;
  for (const expected of answers) {
    const { dataset, question } = expected;
    if (dataset !== written) await writeDataset(url, dataset);
    written = dataset;
    if (mayDiffer(expected) !== undefined) continue;
    const why = responseDifference(expected, await queryDataset(url, dataset, question));
    if (why !== undefined) found.push(`${dataset}: ${question}\n  ${expected.body}\n  ${why}`);
  }
  return found;
}
