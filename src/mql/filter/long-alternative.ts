/**
 * Compiles a long list of alternatives, such as the branches of $or, in chunks. A chunk is compiled
 * when the first document reaches it, so the work is spread over the pauses of the query, and a
 * filter that is only validated costs little.
 */
import { countCpuWork } from "../../base/work-meter.ts";
import { isPatternPrepared } from "../pattern.ts";
import { runOutsideResumableCall, shouldYieldToEventLoop } from "../pauses.ts";
import type { QueryContext } from "../query-context.ts";
import type { Pausable } from "../steps.ts";
import { combineConditions } from "./condition-list.ts";
import type { Condition } from "./condition-list.ts";
import type { FilterNode } from "./filter-node.ts";
import { compilePart, countPartWork } from "./part-work.ts";
import { preparedExpressionOf } from "./prepared-expressions.ts";

export const CHUNK_LENGTH = 64;
/** The cost of compiling a branch, in `cpuWorkMeter` units. */
const BRANCH_WORK = 100;

/** Returns a test that passes if any branch does. `compile` does the same for a chunk. */
export function compileLongAlternative<T extends Condition>(
  branches: readonly FilterNode[],
  compile: (chunk: readonly FilterNode[]) => T,
  context: QueryContext,
): T {
  if (branches.length <= CHUNK_LENGTH) return compile(branches);
  const tests: Condition[] = [];
  for (let at = 0; at < branches.length; at += CHUNK_LENGTH) {
    const chunk = branches.slice(at, at + CHUNK_LENGTH);
    // An invalid filter must fail even if no document reaches the invalid part.
    const mayWait =
      context.isKnownValid === true || chunk.every((each) => isKnownToCompile(each, context));
    tests.push(
      mayWait ? compileOnUse(() => compile(chunk), context, CHUNK_LENGTH) : compile(chunk),
    );
  }
  return combineConditions(tests, true) as T;
}

/** Returns a test that compiles its `branchCount` conditions when it is first called. */
export function compileOnUse(
  compile: () => Condition,
  context?: QueryContext,
  branchCount = 1,
): Condition {
  let test: Condition | undefined;
  context?.deferredParts?.push(() => void (test ??= compileNow(compile, branchCount)));
  return (bytes, second, third) => {
    test ??= compileNow(compile, branchCount);
    countPartWork();
    return test(bytes, second, third);
  };
}

function compileNow(compile: () => Condition, branchCount: number): Condition {
  return compilePart(() => {
    countCpuWork(branchCount * BRANCH_WORK);
    return runOutsideResumableCall(compile) as Condition;
  });
}

/** Empties `QueryContext.deferredParts`, for a filter that will run where it cannot pause. */
export function* compileDeferredParts(parts: (() => void)[]): Pausable<void> {
  // Compiling a part can add further parts.
  for (let compile = parts.pop(); compile !== undefined; compile = parts.pop()) {
    compile();
    if (shouldYieldToEventLoop()) yield;
  }
}

function isKnownToCompile(node: FilterNode, context: QueryContext): boolean {
  if ("filters" in node) return node.filters.every((each) => isKnownToCompile(each, context));
  if ("filter" in node) return isKnownToCompile(node.filter, context);
  if (node.kind === "regex") return isPatternPrepared(node.regex);
  if (node.kind === "in") return node.regexes.every(isPatternPrepared);
  if (node.kind === "expression") return preparedExpressionOf(node, context) !== undefined;
  return "path" in node && node.kind !== "geo";
}
