/** Closures for blocks, branches and loops, built from their compiled parts. */
import { call } from "../runtime/calls.ts";
import { spend } from "../runtime/meter.ts";
import { toNumber } from "../runtime/numbers.ts";
import { errorAt } from "../runtime/state.ts";
import type { Site } from "../runtime/state.ts";
import { isTruthy, listOf } from "../runtime/values.ts";
import type { Frame, Results, Value } from "../runtime/values.ts";
import type { Evaluate } from "./scope.ts";

/** The way a statement ended. Undefined means that execution continues with the next statement. */
type Exit = "break" | "return" | undefined;
export type Execute = Evaluate<Exit>;
/** Gives a variable a value. */
export type Store = (frame: Frame, value: Value) => void;

/** A no-op, for statements that were fully evaluated at compile time. */
export const nothing: Execute = () => undefined;
export const breaking: Execute = () => "break";

export function returning(results: Evaluate<Results>): Execute {
  return (frame) => {
    frame.results = results(frame);
    return "return";
  };
}

export function discarding(results: Evaluate<Results>): Execute {
  return (frame) => void results(frame);
}

/**
 * Runs statements in order and charges `steps` to the meter. Every loop and function body passes
 * through here.
 */
export function sequence(all: readonly Execute[], steps: number): Execute {
  const statements = all.filter((statement) => statement !== nothing);
  return (frame) => {
    spend(steps);
    for (let at = 0; at < statements.length; at++) {
      const exit = (statements[at] as Execute)(frame);
      if (exit !== undefined) return exit;
    }
    return undefined;
  };
}

export interface Clause {
  readonly condition: Evaluate;
  readonly body: Execute;
}

export function branching(clauses: readonly Clause[]): Execute {
  return (frame) => {
    for (let at = 0; at < clauses.length; at++) {
      const { condition, body } = clauses[at] as Clause;
      if (isTruthy(condition(frame))) return body(frame);
    }
    return undefined;
  };
}

export function breakingIf(condition: Evaluate, outcome: boolean): Execute {
  return (frame) => (isTruthy(condition(frame)) === outcome ? "break" : undefined);
}

function afterLoop(exit: Exit): Exit {
  return exit === "break" ? undefined : exit;
}

export function endlessLoop(body: Execute): Execute {
  return (frame) => {
    for (;;) {
      const exit = body(frame);
      if (exit !== undefined) return afterLoop(exit);
    }
  };
}

export interface ForLoop {
  /** The three values after `=` or `in`. */
  readonly header: Evaluate<Value[]>;
  readonly variables: readonly Store[];
  readonly body: Execute;
  readonly site: Site;
}

export function numericLoop({ header, variables, body, site }: ForLoop): Execute {
  const store = variables[0] as Store;
  const numberOf = (value: Value, role: string): number => {
    const number = toNumber(value);
    if (number === undefined) throw errorAt(site, `'for' ${role} must be a number`);
    return number;
  };
  return (frame) => {
    const values = header(frame);
    const start = numberOf(values[0], "initial value");
    const limit = numberOf(values[1], "limit");
    const step = numberOf(values[2], "step");
    // Lua 5.1 subtracts the step first, which can round the start.
    for (let at = start - step + step; step > 0 ? at <= limit : at >= limit; at += step) {
      store(frame, at);
      const exit = body(frame);
      if (exit !== undefined) return afterLoop(exit);
    }
    return undefined;
  };
}

export function genericLoop({ header, variables, body, site }: ForLoop): Execute {
  return (frame) => {
    const [iterator, subject, first] = header(frame);
    for (let control = first; ;) {
      const values = listOf(call(iterator, [subject, control], site));
      control = values[0];
      if (control === undefined) return undefined;
      storeAll(frame, variables, values);
      const exit = body(frame);
      if (exit !== undefined) return afterLoop(exit);
    }
  };
}

export function storeAll(frame: Frame, stores: readonly Store[], values: readonly Value[]): void {
  spend(stores.length);
  for (let at = 0; at < stores.length; at++) (stores[at] as Store)(frame, values[at]);
}
