/**
 * Writes the results of a continuous query. In recomputed windows it also deletes the results that
 * are no longer produced (stale-results.ts).
 */
import type { Expression, SelectStatement } from "../../../influxql/ast.ts";
import { functionTraitsOf } from "../../../influxql/functions/function-traits.ts";
import type { GroupNameAndTags, SeriesChunk } from "../../../influxql/result.ts";
import { hasUniformWindows, windowContaining } from "../../../influxql/select/compile/windows.ts";
import type { GroupByInterval } from "../../../influxql/select/compile/windows.ts";
import { someSubexpression } from "../../../influxql/walk.ts";
import type { DefaultDatabaseAndPolicy } from "../results/statement-sources.ts";
import { targetMeasurementName, columnsWrittenAsTags } from "../results/into.ts";
import type { ContinuousQueryDependencies } from "./continuous-dependencies.ts";
import type { TimeSpan } from "./continuous-schedule.ts";
import { expandedFieldsWrittenBy } from "./statement-fields.ts";
import { StaleResultRemover } from "./stale-results.ts";
import { writeResults } from "./write-results.ts";

/** The approximate number of values that are compared with the target in one batch. */
const VALUES_AT_ONCE = 50_000;

export interface ContinuousRunDependencies {
  readonly place: DefaultDatabaseAndPolicy;
  readonly interval: GroupByInterval;
  readonly parts: ContinuousQueryDependencies;
}

export interface WindowResultSource {
  readonly rowsOf: (groups: TimeSpan) => AsyncIterable<SeriesChunk>;
  /**
   * Returns the groups whose old results are deleted unless the new rows include them. If omitted,
   * nothing is deleted.
   */
  readonly ownersOf?: ((groups: TimeSpan) => Promise<readonly GroupNameAndTags[]>) | undefined;
}

/**
 * Writes the results of a time span. Resolves with an error message if the target rejected points.
 */
export type WindowResultWriter = (
  groups: TimeSpan,
  rows: WindowResultSource,
) => Promise<string | undefined>;

export function createWindowResultWriter(
  select: SelectStatement,
  { place, interval, parts }: ContinuousRunDependencies,
): WindowResultWriter {
  const tagColumns = columnsWrittenAsTags(select);
  const keepsTimes = select.fields.some(({ expression }) =>
    someSubexpression(expression, picksPoints),
  );
  const isOwnTime = (time: bigint): boolean => {
    return keepsTimes || windowContaining(interval, time).start === time;
  };
  return async (groups, { rowsOf, ownersOf }) => {
    const { into } = select;
    if (ownersOf === undefined || into === undefined) {
      return writeResults(rowsOf(groups), select, parts);
    }
    const columns = new Set(await expandedFieldsWrittenBy(select, { place, parts }));
    let refused: string | undefined;
    let count = 1n;
    for (let { from } = groups; from < groups.to;) {
      const most = hasUniformWindows(interval) ? from + count * interval.ns : groups.to;
      const part = { from, to: most < groups.to ? most : groups.to };
      const results = new StaleResultRemover(into, columns, tagColumns);
      const message = await writeResults(results.track(rowsOf(part)), select, parts);
      refused ??= message;
      const owners = (await ownersOf(part)).map((each) => ({
        ...each,
        name: targetMeasurementName(each, into),
      }));
      await parts.lock.exclusive(into, () => {
        return results.removeStale(owners, part, { place, isOwnTime, parts });
      });
      if (results.count * 2 < VALUES_AT_ONCE) count *= 2n;
      else if (count > 1n) count /= 2n;
      from = part.to;
    }
    return refused;
  };
}

/** Returns true for a function such as top(), whose rows keep the timestamps of their points. */
function picksPoints(part: Expression): boolean {
  if (part.kind !== "call") return false;
  const { kind, returnsRows } = functionTraitsOf(part);
  return kind === "selector" && returnsRows === true;
}
