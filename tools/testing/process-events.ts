/** What a test process reports to the runner: one JSON line each, on a pipe of their own. */
import { writeSync } from "node:fs";

export const EVENTS_DESCRIPTOR = 3;

export type ProcessEvent =
  /** `cpuMs`: the processor time so far, with that of the child processes that have ended. */
  | { readonly kind: "begin" | "end"; readonly file: string; readonly cpuMs: number }
  | { readonly kind: "running"; readonly name: string }
  | { readonly kind: "note" | "uncaught"; readonly text: string }
  | TestResult;

export interface TestResult {
  readonly kind: "result";
  readonly file: string;
  readonly name: string;
  readonly outcome: "passed" | "failed" | "skipped";
  readonly wallMs: number;
  /** The error, or the reason for skipping. */
  readonly text?: string;
}

export function report(event: ProcessEvent): void {
  const line = Buffer.from(`${JSON.stringify(event)}\n`);
  for (let at = 0; at < line.length;) at += writeSync(EVENTS_DESCRIPTOR, line, at);
}
