/** Observes how the drafts of cancels and reschedules are applied. */
import type { Mock, TestContext } from "node:test";
import { ChangePreparer } from "../../src/models/events/changes/prepared-change.ts";

type Report = (count: number | undefined) => number | undefined;

/** The mock gets a call for each completed ChangePreparer.apply(), with the same result. */
export function spyOnAppliedDrafts(t: TestContext): Mock<Report> {
  const report = t.mock.fn<Report>((count) => count);
  const { apply } = ChangePreparer.prototype;
  t.mock.method(
    ChangePreparer.prototype,
    "apply",
    function* (this: ChangePreparer, ...args: Parameters<typeof apply>) {
      return report(yield* apply.apply(this, args));
    },
  );
  return report;
}
