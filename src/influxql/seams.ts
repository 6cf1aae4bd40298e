/**
 * A SELECT that is computed span by span has seams where a result depends on other windows:
 * difference() needs the value before, FILL(linear) the next one too, however far away they are.
 * With `seamless` in its context it reads those as well (select/run/timeline.ts), and the rows of a
 * span are those that the SELECT has over all time. Two rules bound what that costs:
 *
 *   - A series that is silent for longer than the gap ends, and begins anew.
 *   - Functions that never forget, such as cumulative_sum(), start again in each period.
 */
import { DAY_NS, HOUR_NS_BIG } from "../models/series/catalog/series-time.ts";
import type { Call, SelectStatement, Source } from "./ast.ts";
import { memoryOf } from "./functions/function-memory.ts";
import { longestNs } from "./select/compile/windows.ts";
import type { TimeInterval } from "./select/compile/windows.ts";
import { anyExpression } from "./walk.ts";

const MINUTE_NS = HOUR_NS_BIG / 60n;
const GAP_WINDOWS = 1000n;

export interface Seams {
  /** Results also depend on later windows. */
  readonly looksAhead: boolean;
  /** It has a function that starts again in each period. */
  readonly isEndless: boolean;
}

/**
 * undefined: each window stands alone; or the result is one of the span as a whole: a forecast, or
 * functions that go back in time.
 */
export function seamsOf(select: SelectStatement): Seams | undefined {
  const statements = statementsIn(select);
  const calls = statements
    .flatMap(({ fields }) => fields)
    .flatMap(({ expression }) => {
      const found: Call[] = [];
      anyExpression(expression, (part) => {
        if (part.kind === "call") found.push(part);
        return false;
      });
      return found;
    });
  if (calls.some(({ name }) => name.startsWith("holt_winters"))) return undefined;
  if (select.orderBy.some(({ name, isAscending }) => /^time$/i.test(name) && !isAscending)) {
    return undefined;
  }
  const memories = calls.flatMap((call) => memoryOf(call) ?? []);
  const fills = new Set(statements.map(({ fill }) => fill?.mode));
  if (memories.length === 0 && !fills.has("previous") && !fills.has("linear")) return undefined;
  return {
    looksAhead: fills.has("linear") || memories.some(({ looksAhead }) => looksAhead),
    isEndless: memories.some(({ isEndless }) => isEndless),
  };
}

/** The longest silence that is bridged, ns. */
export function gapOf(interval: TimeInterval): bigint {
  const windows = GAP_WINDOWS * longestNs(interval);
  return windows > DAY_NS ? windows : DAY_NS;
}

/** Hours, days or years. A window belongs to the period in which it starts. */
export function periodOf(interval: TimeInterval): TimeInterval {
  const length = longestNs(interval);
  const period = { ns: 0n, months: 0, offsetNs: 0n, zone: interval.zone };
  if (length >= DAY_NS) return { ...period, months: 12 };
  return { ...period, ns: length < MINUTE_NS ? HOUR_NS_BIG : DAY_NS };
}

function statementsIn(select: SelectStatement): SelectStatement[] {
  const inSource = (source: Source): SelectStatement[] => {
    if (source.kind === "measurement") return [];
    if (source.kind === "subquery") return statementsIn(source.statement);
    return source.sources.flatMap(inSource);
  };
  return [select, ...select.sources.flatMap(inSource)];
}
