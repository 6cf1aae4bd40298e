/**
 * When a SELECT is computed one time span at a time, results at the boundaries (*seams*) may depend
 * on other windows. difference() needs the previous value and FILL(linear) also the next, however
 * far away they are. With `seamless` in its context, the query reads those values too
 * (select/run/timeline.ts), so a span's rows match those of a query over all time. Two rules bound
 * the cost:
 *
 *   - A series without points for longer than the maximum gap is treated as starting over.
 *   - Functions that depend on all earlier values, like cumulative_sum(), restart in each period.
 */
import { DAY_NS, HOUR_NS_BIGINT } from "../models/series/catalog/series-time.ts";
import type { Call, SelectStatement, Source } from "./ast.ts";
import { functionLookbackOf } from "./functions/function-lookback.ts";
import { maxWindowLengthNs } from "./select/compile/windows.ts";
import type { GroupByInterval } from "./select/compile/windows.ts";
import { someSubexpression } from "./walk.ts";

const MINUTE_NS = HOUR_NS_BIGINT / 60n;
const GAP_WINDOWS = 1000n;

export interface CrossWindowDependence {
  /** Whether results also depend on later windows. */
  readonly looksAhead: boolean;
  /**
   * Whether the query has a function with unbounded history, such as cumulative_sum(). It restarts
   * periodically (see cumulativeResetPeriod()).
   */
  readonly isEndless: boolean;
}

/**
 * Returns how a query's windows depend on each other. Returns undefined if they are independent, or
 * if the result depends on the span as a whole, as for forecasts and descending queries.
 */
export function crossWindowDependenceOf(
  select: SelectStatement,
): CrossWindowDependence | undefined {
  const statements = statementsIn(select);
  const calls = statements
    .flatMap(({ fields }) => fields)
    .flatMap(({ expression }) => {
      const found: Call[] = [];
      someSubexpression(expression, (part) => {
        if (part.kind === "call") found.push(part);
        return false;
      });
      return found;
    });
  if (calls.some(({ name }) => name.startsWith("holt_winters"))) return undefined;
  if (select.orderBy.some(({ name, isAscending }) => /^time$/i.test(name) && !isAscending)) {
    return undefined;
  }
  const memories = calls.flatMap((call) => functionLookbackOf(call) ?? []);
  const fills = new Set(statements.map(({ fill }) => fill?.mode));
  if (memories.length === 0 && !fills.has("previous") && !fills.has("linear")) return undefined;
  return {
    looksAhead: fills.has("linear") || memories.some(({ looksAhead }) => looksAhead),
    isEndless: memories.some(({ isEndless }) => isEndless),
  };
}

/**
 * Returns the longest gap between points, in nanoseconds, across which a function such as
 * difference() still uses the neighboring value.
 */
export function maxNeighborPointGapNs(interval: GroupByInterval): bigint {
  const windows = GAP_WINDOWS * maxWindowLengthNs(interval);
  return windows > DAY_NS ? windows : DAY_NS;
}

/**
 * Returns how often functions such as cumulative_sum() restart: every hour, day or year. A window
 * belongs to the period of its start.
 */
export function cumulativeResetPeriod(interval: GroupByInterval): GroupByInterval {
  const length = maxWindowLengthNs(interval);
  const period = { ns: 0n, months: 0, offsetNs: 0n, zone: interval.zone };
  if (length >= DAY_NS) return { ...period, months: 12 };
  return { ...period, ns: length < MINUTE_NS ? HOUR_NS_BIGINT : DAY_NS };
}

function statementsIn(select: SelectStatement): SelectStatement[] {
  const inSource = (source: Source): SelectStatement[] => {
    if (source.kind === "measurement") return [];
    if (source.kind === "subquery") return statementsIn(source.statement);
    return source.sources.flatMap(inSource);
  };
  return [select, ...select.sources.flatMap(inSource)];
}
