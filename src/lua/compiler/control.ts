/** Closures for blocks, branches and loops, built from their compiled parts. */
import { callLuaValue } from "../runtime/calls.ts";
import { chargeSteps } from "../runtime/meter.ts";
import { coerceToLuaNumber } from "../runtime/numbers.ts";
import { luaErrorAt } from "../runtime/state.ts";
import type { SourceLocation } from "../runtime/state.ts";
import { isTruthy, resultsToArray } from "../runtime/values.ts";
import type { CallFrame, CallResults, Value } from "../runtime/values.ts";
import type { CompiledExpression } from "./scope.ts";

/** The way a statement ended. Undefined means that execution continues with the next statement. */
type Exit = "break" | "return" | undefined;
export type CompiledStatement = CompiledExpression<Exit>;
/** Gives a variable a value. */
export type VariableSetter = (frame: CallFrame, value: Value) => void;

/** A no-op, for statements that were fully evaluated at compile time. */
export const noopStatement: CompiledStatement = () => undefined;
export const breakStatement: CompiledStatement = () => "break";

export function returnStatement(results: CompiledExpression<CallResults>): CompiledStatement {
  return (frame) => {
    frame.results = results(frame);
    return "return";
  };
}

export function expressionStatement(results: CompiledExpression<CallResults>): CompiledStatement {
  return (frame) => void results(frame);
}

/**
 * Runs statements in order and charges `steps` against the script's step limit. Every loop and
 * function body passes through here.
 */
export function blockStatement(
  all: readonly CompiledStatement[],
  steps: number,
): CompiledStatement {
  const statements = all.filter((statement) => statement !== noopStatement);
  return (frame) => {
    chargeSteps(steps);
    for (let at = 0; at < statements.length; at++) {
      const exit = (statements[at] as CompiledStatement)(frame);
      if (exit !== undefined) return exit;
    }
    return undefined;
  };
}

export interface IfClause {
  readonly condition: CompiledExpression;
  readonly body: CompiledStatement;
}

export function ifStatement(clauses: readonly IfClause[]): CompiledStatement {
  return (frame) => {
    for (let at = 0; at < clauses.length; at++) {
      const { condition, body } = clauses[at] as IfClause;
      if (isTruthy(condition(frame))) return body(frame);
    }
    return undefined;
  };
}

export function conditionalBreak(
  condition: CompiledExpression,
  outcome: boolean,
): CompiledStatement {
  return (frame) => (isTruthy(condition(frame)) === outcome ? "break" : undefined);
}

function afterLoop(exit: Exit): Exit {
  return exit === "break" ? undefined : exit;
}

export function endlessLoop(body: CompiledStatement): CompiledStatement {
  return (frame) => {
    for (;;) {
      const exit = body(frame);
      if (exit !== undefined) return afterLoop(exit);
    }
  };
}

export interface ForLoop {
  /** The three values after `=` or `in`. */
  readonly header: CompiledExpression<Value[]>;
  readonly variables: readonly VariableSetter[];
  readonly body: CompiledStatement;
  readonly site: SourceLocation;
}

export function numericForStatement({ header, variables, body, site }: ForLoop): CompiledStatement {
  const store = variables[0] as VariableSetter;
  const numberOf = (value: Value, role: string): number => {
    const number = coerceToLuaNumber(value);
    if (number === undefined) throw luaErrorAt(site, `'for' ${role} must be a number`);
    return number;
  };
  return (frame) => {
    const values = header(frame);
    const start = numberOf(values[0], "initial value");
    const limit = numberOf(values[1], "limit");
    const step = numberOf(values[2], "step");
    // Subtract the step and add it back, to round the start value exactly as Lua 5.1 does.
    for (let at = start - step + step; step > 0 ? at <= limit : at >= limit; at += step) {
      store(frame, at);
      const exit = body(frame);
      if (exit !== undefined) return afterLoop(exit);
    }
    return undefined;
  };
}

export function genericForStatement({ header, variables, body, site }: ForLoop): CompiledStatement {
  return (frame) => {
    const [iterator, subject, first] = header(frame);
    for (let control = first; ;) {
      const values = resultsToArray(callLuaValue(iterator, [subject, control], site));
      control = values[0];
      if (control === undefined) return undefined;
      assignVariables(frame, variables, values);
      const exit = body(frame);
      if (exit !== undefined) return afterLoop(exit);
    }
  };
}

export function assignVariables(
  frame: CallFrame,
  stores: readonly VariableSetter[],
  values: readonly Value[],
): void {
  chargeSteps(stores.length);
  for (let at = 0; at < stores.length; at++) (stores[at] as VariableSetter)(frame, values[at]);
}
