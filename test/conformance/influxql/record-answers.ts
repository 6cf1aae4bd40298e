/**
 * Regenerates answers.jsonl by sending every query to a real InfluxDB 1.x (Debian: influxdb). Run
 * it after changing the queries:
 *
 *   npm run build && node dist/test/conformance/influxql/record-answers.js
 */
import { writeFileSync } from "node:fs";
import { withEngine } from "../../../bench/support/metrics-engines.ts";
import { recordedResponsesFile } from "./answers.ts";
import type { QueryResponse } from "./ask.ts";
import { queryDataset, writeDataset } from "./ask.ts";
import type { DatasetName } from "./datasets.ts";
import { datasets } from "./datasets.ts";
import { queriesForDataset } from "./questions.ts";

/** Runs all queries on a server and returns the responses. */
export async function collectResponses(url: string): Promise<QueryResponse[]> {
  const answers: QueryResponse[] = [];
  for (const dataset of Object.keys(datasets) as DatasetName[]) {
    await writeDataset(url, dataset);
    for (const question of queriesForDataset(dataset))
      answers.push(await queryDataset(url, dataset, question));
  }
  return answers;
}

if (process.argv[1] === import.meta.filename) {
  const answers = await withEngine("influxdb", ({ url }) => collectResponses(url));
  writeFileSync(
    recordedResponsesFile,
    answers.map((answer) => `${JSON.stringify(answer)}\n`).join(""),
  );
  console.log(`${answers.length} answers`);
}
