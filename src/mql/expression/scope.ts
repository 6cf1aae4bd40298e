/** What an expression is compiled with: its query, and the variables that exist where it stands. */
import { minKey, undefinedValue } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { compareLarge } from "../compare-large.ts";
import { checkpoint, inFrame } from "../pauses.ts";
import type { QueryContext } from "../query-context.ts";
import type { Expression } from "./expression.ts";
import { Work } from "./work.ts";

/** A value, or undefined if it is missing. */
export type Value = BsonValue | undefined;

export type Compile = (value: BsonValue, scope: Scope) => Expression;

interface ScopeParts {
  readonly query: QueryContext;
  readonly compile: Compile;
  readonly work?: Work;
  readonly names?: ReadonlySet<string>;
  /** Its operators can be interrupted and resumed; see pauses.ts. */
  readonly hasFrames?: boolean;
}

export class Scope {
  readonly query: QueryContext;
  readonly work: Work;
  readonly #compile: Compile;
  /** Variables whose values are known when it is evaluated. */
  readonly #names: ReadonlySet<string>;
  readonly #hasFrames: boolean;

  constructor({ query, compile, work, names, hasFrames = false }: ScopeParts) {
    this.#hasFrames = hasFrames;
    this.query = query;
    this.work = work ?? new Work();
    this.#compile = compile;
    this.#names = names ?? query.laterVariables ?? new Set();
  }

  /** Compiles an expression in this one. */
  compile(value: BsonValue): Expression {
    const before = this.work.nodes++;
    const expression = this.#compile(value, this);
    // A folded constant costs nothing for its parts.
    if (expression.isImmediate === true) this.work.nodes = before + 1;
    return this.operand(expression);
  }

  /** An expression as a part of this one. */
  operand(expression: Expression): Expression {
    if (expression.isImmediate === true) return expression;
    const own = this.#hasFrames ? inFrame(expression.evaluate) : expression.evaluate;
    const evaluate = expression.isConstant ? once(own) : own;
    return evaluate === expression.evaluate ? expression : { ...expression, evaluate };
  }

  has(name: string): boolean {
    return this.#names.has(name);
  }

  /** The same with more variables. */
  with(names: readonly string[]): Scope {
    const all = new Set([...this.#names, ...names]);
    const { query, work } = this;
    const hasFrames = this.#hasFrames;
    return new Scope({ query, compile: this.#compile, work, names: all, hasFrames });
  }

  /**
   * Compares by the query's collation. Other than in filters, a missing value is before null.
   * It can be interrupted, like an operand.
   */
  compare(a: Value, b: Value): number {
    if (a !== undefined && b !== undefined) {
      if (typeof a !== "number") checkpoint();
      return compareLarge(a, b, this.query.collation?.compareText);
    }
    if (a === b || a === undefinedValue || b === undefinedValue) return 0;
    const isBefore = a === undefined ? b !== minKey : a === minKey;
    return isBefore ? -1 : 1;
  }
}

/** A constant that was too expensive for the compiler is computed at its first use. */
function once(evaluate: Expression["evaluate"]): Expression["evaluate"] {
  let known: { readonly value: Value } | undefined;
  // A resumed call must find the same operands in its frame as before, also the finished ones.
  const remembered = inFrame(() => known?.value);
  return (document, variables) => {
    if (known !== undefined) return remembered(document);
    known = { value: evaluate(document, variables) };
    return known.value;
  };
}

/** Null, missing, and BSON's old "undefined": most operators answer null to all of them. */
export function isNullish(value: Value): value is null | undefined {
  return value === null || value === undefined || value === undefinedValue;
}
