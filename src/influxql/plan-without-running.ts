/** Plans a SELECT without running it, to find its sources and columns for the current data. */
import type { SelectStatement } from "./ast.ts";
import { ScopedMemoryAccount } from "./memory-account.ts";
import type { SelectContext } from "./result.ts";
import { compileSelect } from "./select/compile/compile.ts";
import { EventLoopPacer } from "./select/plan/pacer.ts";
import type { PausableWork } from "./select/plan/pacer.ts";
import type { SelectPlan } from "./select/plan/plan.ts";
import { prepareSelect } from "./select/run/prepare-select.ts";

/** Returns the plan, and throws the errors that the SELECT would throw before reading any point. */
export function* planWithoutRunning(
  statement: SelectStatement,
  given: SelectContext,
): PausableWork<SelectPlan> {
  const memory = new ScopedMemoryAccount(given.memory);
  const context = { ...given, memory };
  try {
    const settings = { context, pacer: new EventLoopPacer(context), countPoints: () => {} };
    return (yield* prepareSelect(compileSelect(statement, given.now), settings, [])).plan;
  } finally {
    memory.end();
  }
}
