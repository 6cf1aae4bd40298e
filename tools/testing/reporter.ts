/** The reporter of node:test in a test process: it passes results on to the runner. */
import type { TestEvent } from "node:test/reporters";
import { inspect } from "node:util";
import { report } from "./process-events.ts";

/** node:test's totals, which the runner counts itself. */
const totals = /^(?:tests|suites|pass|fail|cancelled|skipped|todo|duration_ms) [\d.]+$/;

// oxlint-disable-next-line import/no-default-export, require-yield -- node:test's interface
export default async function* reporter(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  // Each file is a suite at the top level (test-process.ts).
  let file = "";
  for await (const { type, data } of events) {
    if (type === "test:start" && data.nesting === 0) {
      file = data.name;
    } else if (type === "test:dequeue") {
      report({ kind: "running", name: data.name });
    } else if (type === "test:diagnostic" && !totals.test(data.message)) {
      report({ kind: "note", text: data.message });
    } else if (type === "test:pass" || type === "test:fail") {
      const { name, skip, details } = data;
      const result = { kind: "result", file, name, wallMs: details.duration_ms } as const;
      if ("error" in details) {
        const text = failureText(details.error);
        if (text !== undefined) report({ ...result, outcome: "failed", text });
      } else if (skip !== undefined) {
        report({ ...result, outcome: "skipped", text: String(skip) });
      } else if (details.type !== "suite") {
        report({ ...result, outcome: "passed" });
      }
    }
  }
}

/** Undefined for a parent that failed only because a subtest did. */
function failureText(error: Error): string | undefined {
  if (Reflect.get(error, "failureType") === "subtestsFailed") return undefined;
  const cause = error.cause ?? error;
  const text = inspect(cause, { depth: 4 });
  // The stack is captured when an error is made; tests add to the message later.
  const isOutdated = cause instanceof Error && !cause.stack?.includes(cause.message);
  return isOutdated ? `${cause.message}\n${text}` : text;
}
