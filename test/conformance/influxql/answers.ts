/** Loads the recorded responses of InfluxDB 1.6.7, which are stored as one JSON object per line. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { QueryResponse } from "./ask.ts";

/** The path is relative to the compiled file in dist/test/conformance/influxql/. */
export const recordedResponsesFile = fileURLToPath(
  new URL("../../../../test/conformance/influxql/answers.jsonl", import.meta.url),
);

export function recordedResponses(): QueryResponse[] {
  const lines = readFileSync(recordedResponsesFile, "utf8").trimEnd().split("\n");
  return lines.map((line) => JSON.parse(line) as QueryResponse);
}
