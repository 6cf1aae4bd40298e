/** Judges an interrupted run by the state before the request and by an undisturbed run. */
import { inspect, isDeepStrictEqual } from "node:util";
import type { Outcome, State } from "./case.ts";

export interface Observed {
  readonly outcome: Outcome;
  readonly state: State;
}

export interface Expected {
  readonly before: State;
  readonly undisturbed: Observed;
  readonly isAtomic: boolean;
}

export function changedFacts(from: State, to: State): string[] {
  const facts = new Set([...from.keys(), ...to.keys()]);
  return [...facts].filter((fact) => from.get(fact) !== to.get(fact));
}

/** Returns the promise that the run has broken, if any. */
export function violationOf({ outcome, state }: Observed, expected: Expected): string | undefined {
  const { before, undisturbed, isAtomic } = expected;
  const stored = changedFacts(before, state);
  const missing = changedFacts(state, undisturbed.state);
  const wrong = stored.find((fact) => missing.includes(fact));
  if (wrong !== undefined) {
    const [is, was, wanted] = [state, before, undisturbed.state].map((it) => brief(it.get(wrong)));
    return `Applied twice or wrongly: ${wrong} is ${is}, expected ${was} or ${wanted}`;
  }
  const facts = `stored ${brief(stored)}, missing ${brief(missing)}`;
  if (isAtomic && stored.length > 0 && missing.length > 0) return `Stored in part: ${facts}`;
  if (outcome.kind === "done") {
    if (missing.length > 0) return `Reported as done: ${facts}`;
    const { reply } = undisturbed.outcome;
    if (!isDeepStrictEqual(outcome.reply, reply)) return `Wrong result: expected ${brief(reply)}`;
  }
  if (outcome.kind === "failed" && stored.length > 0) return `Reported as failed: ${facts}`;
  if (outcome.stored !== undefined && outcome.stored !== stored.length) {
    return `Wrong count: reported ${outcome.stored}, ${facts}`;
  }
  return undefined;
}

export function brief(value: unknown): string {
  const limits = { depth: 5, maxArrayLength: 4, maxStringLength: 200 };
  const text = inspect(value, { ...limits, breakLength: Number.POSITIVE_INFINITY, compact: true });
  return text.replaceAll(/(.)\1{20,}/g, "$1…");
}
