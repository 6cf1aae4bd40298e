/** The context in which an expression is compiled: its query and the variables in scope. */
import { minKey, undefinedValue } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { compareInterruptibly } from "../compare-large.ts";
import { interruptIfOverBudget, makeOperatorResumable } from "../pauses.ts";
import type { QueryContext } from "../query-context.ts";
import type { Expression } from "./expression.ts";
import { ExpressionIterationBudget } from "./expression-limits.ts";

/** A value, or undefined if it is missing. */
export type ValueOrMissing = BsonValue | undefined;

export type ExpressionCompiler = (value: BsonValue, scope: ExpressionScope) => Expression;

interface ScopeDependencies {
  readonly query: QueryContext;
  readonly compile: ExpressionCompiler;
  readonly work?: ExpressionIterationBudget;
  readonly names?: ReadonlySet<string>;
  /** Whether operators are compiled so that they can be interrupted and resumed; see pauses.ts. */
  readonly hasFrames?: boolean;
}

export class ExpressionScope {
  readonly query: QueryContext;
  readonly work: ExpressionIterationBudget;
  readonly #compile: ExpressionCompiler;
  /** The names of the variables whose values are supplied at evaluation time. */
  readonly #names: ReadonlySet<string>;
  readonly #hasFrames: boolean;

  constructor({ query, compile, work, names, hasFrames = false }: ScopeDependencies) {
    this.#hasFrames = hasFrames;
    this.query = query;
    this.work = work ?? new ExpressionIterationBudget();
    this.#compile = compile;
    this.#names = names ?? query.laterVariables ?? new Set();
  }

  /** Compiles a subexpression in this scope. */
  compile(value: BsonValue): Expression {
    const before = this.work.nodes++;
    const expression = this.#compile(value, this);
    // A folded constant counts as one node, however many subexpressions it had.
    if (expression.isImmediate === true) this.work.nodes = before + 1;
    return this.operand(expression);
  }

  /**
   * Wraps a compiled subexpression with makeOperatorResumable() if this scope is interruptible, and
   * caches its value if it is constant.
   */
  operand(expression: Expression): Expression {
    if (expression.isImmediate === true) return expression;
    const own = this.#hasFrames ? makeOperatorResumable(expression.evaluate) : expression.evaluate;
    const evaluate = expression.isConstant ? once(own) : own;
    return evaluate === expression.evaluate ? expression : { ...expression, evaluate };
  }

  has(name: string): boolean {
    return this.#names.has(name);
  }

  /** Returns a nested scope with additional variables. */
  with(names: readonly string[]): ExpressionScope {
    const all = new Set([...this.#names, ...names]);
    const { query, work } = this;
    const hasFrames = this.#hasFrames;
    return new ExpressionScope({ query, compile: this.#compile, work, names: all, hasFrames });
  }

  /**
   * Compares two values under the query's collation. Unlike in filters, a missing value sorts
   * before null. The comparison can be interrupted, like an operand.
   */
  compare(a: ValueOrMissing, b: ValueOrMissing): number {
    if (a !== undefined && b !== undefined) {
      if (typeof a !== "number") interruptIfOverBudget();
      return compareInterruptibly(a, b, this.query.collation?.compareText);
    }
    if (a === b || a === undefinedValue || b === undefinedValue) return 0;
    const isBefore = a === undefined ? b !== minKey : a === minKey;
    return isBefore ? -1 : 1;
  }
}

/**
 * Evaluates a constant on first use and caches it. This handles constants that were too expensive
 * to fold at compile time.
 */
function once(evaluate: Expression["evaluate"]): Expression["evaluate"] {
  let known: { readonly value: ValueOrMissing } | undefined;
  // The cached value still goes through makeOperatorResumable(), because a resumed call must
  // evaluate the same sequence of operands as before.
  const remembered = makeOperatorResumable(() => known?.value);
  return (document, variables) => {
    if (known !== undefined) return remembered(document);
    known = { value: evaluate(document, variables) };
    return known.value;
  };
}

/**
 * Returns whether a value is null, missing or BSON's deprecated "undefined". Most operators return
 * null for such operands.
 */
export function isNullish(value: ValueOrMissing): value is null | undefined {
  return value === null || value === undefined || value === undefinedValue;
}
