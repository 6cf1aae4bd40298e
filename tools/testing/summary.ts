/** The text that the runner prints: a line for each process that ends, and a summary. */
import type { TestResult } from "./process-events.ts";
import type { ProcessResult } from "./run-process.ts";
import { withSourceLines } from "./source-lines.ts";
import { budgetSecondsOf, tierOf, tiers } from "./tiers.ts";

const SLOWEST_FILES = 10;
const marks = { passed: "ok  ", failed: "FAIL", skipped: "skip" } as const;

export function failuresOf(results: readonly ProcessResult[]): TestResult[] {
  return results.flatMap(({ tests }) => tests.filter(({ outcome }) => outcome === "failed"));
}

/** Describes a finished process. Tests that passed are listed only if `isVerbose` is set. */
export function progressText(result: ProcessResult, isVerbose: boolean): string {
  const { files, tests, wallMs, output } = result;
  const hasFailed = failuresOf([result]).length > 0;
  const name = files.length === 1 ? files[0] : `${files[0]} and ${files.length - 1} more`;
  const count = tests.length === 1 ? "1 test" : `${tests.length} tests`;
  const lines = [`${marks[hasFailed ? "failed" : "passed"]} ${name}: ${count}, ${seconds(wallMs)}`];
  for (const test of tests.filter(({ outcome }) => isVerbose || outcome !== "passed")) {
    const reason = test.outcome === "skipped" ? `: ${test.text}` : "";
    lines.push(`     ${marks[test.outcome]} ${test.name} (${Math.round(test.wallMs)} ms)${reason}`);
  }
  if ((hasFailed || isVerbose) && output !== "") lines.push(indented(withSourceLines(output)));
  return `${lines.join("\n")}\n`;
}

export interface SummaryOptions {
  readonly wallMs: number;
  /** The command that runs a file again as it ran here. */
  readonly replay: (file: string) => string;
}

export function summaryText(results: readonly ProcessResult[], options: SummaryOptions): string {
  const failures = failuresOf(results).map(({ file, name, text = "" }) => {
    const replay = `Replay: ${options.replay(file)}`;
    return `FAIL ${file}\n     ${name}\n\n${indented(withSourceLines(text))}\n\n     ${replay}`;
  });
  const parts = [...timeTables(results), ...failures, totals(results, options.wallMs)];
  return `\n${parts.join("\n\n")}\n`;
}

function timeTables(results: readonly ProcessResult[]): string[] {
  const times = results.flatMap((result) => result.times).sort((a, b) => b.cpuMs - a.cpuMs);
  const slowest = times.slice(0, SLOWEST_FILES).map(({ file, cpuMs, wallMs }) => {
    return `${seconds(cpuMs).padStart(9)} ${seconds(wallMs).padStart(9)}  ${file}`;
  });
  const over = times
    .filter(({ file, cpuMs }) => cpuMs > 1_000 * budgetSecondsOf(file))
    .map(({ file, cpuMs }) => {
      return `${seconds(cpuMs).padStart(9)} ${`${budgetSecondsOf(file)} s`.padStart(9)}  ${file}`;
    });
  const tables = [["Slowest files (processor time, elapsed time):", ...slowest]];
  if (over.length > 0) tables.push(["Above their budget (processor time, budget):", ...over]);
  return tables.map((lines) => lines.join("\n"));
}

function totals(results: readonly ProcessResult[], wallMs: number): string {
  const lines = tiers.flatMap((tier) => {
    const own = results.filter(({ files }) => tierOf(files[0] ?? "") === tier);
    const files = own.flatMap((result) => result.files).length;
    const cpuMs = own.reduce((sum, result) => sum + result.cpuMs, 0);
    return files === 0 ? [] : `Tier ${tier}: ${files} files, ${seconds(cpuMs)} of processor time`;
  });
  const tests = results.flatMap((result) => result.tests);
  const counts = Object.keys(marks).map((outcome) => {
    return `${tests.filter((test) => test.outcome === outcome).length} ${outcome}`;
  });
  return [...lines, `Tests: ${counts.join(", ")} in ${seconds(wallMs)}`].join("\n");
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}

function indented(text: string): string {
  return text.trimEnd().replaceAll(/^(?=.)/gm, "     ");
}
