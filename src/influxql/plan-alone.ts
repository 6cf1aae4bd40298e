/** The plan of a SELECT that is not run: what its sources and columns are, as the data is now. */
import type { SelectStatement } from "./ast.ts";
import { HeldPart } from "./held-memory.ts";
import type { SelectContext } from "./result.ts";
import { compileSelect } from "./select/compile/compile.ts";
import { Pacer } from "./select/plan/pacer.ts";
import type { SelectPlan } from "./select/plan/plan.ts";
import { prepareSelect } from "./select/run/prepare-select.ts";

/** Throws what the SELECT would throw before it reads a point. */
export function planAlone(statement: SelectStatement, given: SelectContext): SelectPlan {
  const memory = new HeldPart(given.memory);
  const context = { ...given, memory };
  try {
    const settings = { context, pacer: new Pacer(context), countPoints: () => {} };
    return prepareSelect(compileSelect(statement, given.now), settings, []).plan;
  } finally {
    memory.end();
  }
}
