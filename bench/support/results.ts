/**
 * Outputs results as Markdown tables for the documentation, and as one JSON line per run in
 * bench/results/ for tracking changes over time.
 */
import { appendFileSync, mkdirSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** The path is relative to the compiled file, dist/bench/support/results.js. */
const resultsFolder = fileURLToPath(new URL("../../../bench/results/", import.meta.url));

/** Appends one line to bench/results/<name>.jsonl. */
export function recordResult(name: string, result: object): void {
  mkdirSync(resultsFolder, { recursive: true });
  const line = JSON.stringify({ at: new Date().toISOString(), ...result });
  appendFileSync(`${resultsFolder}${name}.jsonl`, `${line}\n`);
}

/** Formats a Markdown table. The first row is the header. */
export function markdownTable(rows: readonly (readonly string[])[]): string {
  const [head = [], ...body] = rows;
  return [head, head.map(() => "---"), ...body].map((row) => `| ${row.join(" | ")} |`).join("\n");
}
