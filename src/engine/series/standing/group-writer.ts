/**
 * Writes groups of continuous queries. Of groups that have results already it also removes what
 * they have no more (stale-results.ts).
 */
import type { Expression, SelectStatement } from "../../../influxql/ast.ts";
import { factsOf } from "../../../influxql/functions/function-facts.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import { isUniform, windowOf } from "../../../influxql/select/compile/windows.ts";
import type { TimeInterval } from "../../../influxql/select/compile/windows.ts";
import { anyExpression } from "../../../influxql/walk.ts";
import { measurementsIn } from "../results/statement-places.ts";
import type { StatementPlace } from "../results/statement-places.ts";
import { tagColumnsOf, writeInto } from "../results/into.ts";
import type { ContinuousParts } from "./continuous-parts.ts";
import type { TimeSpan } from "./continuous-schedule.ts";
import { fieldsWritten } from "./statement-fields.ts";
import { Results } from "./stale-results.ts";
import { widened } from "./widened.ts";

/** Values that are compared with those in the target at once, about. */
const VALUES_AT_ONCE = 50_000;

interface RewriterParts {
  readonly place: StatementPlace;
  readonly interval: TimeInterval;
  readonly rowsOf: (groups: TimeSpan) => AsyncIterable<SeriesChunk>;
  readonly parts: ContinuousParts;
}

/** What it returns resolves with what could not be written. */
export function groupWriter(
  select: SelectStatement,
  { place, interval, rowsOf, parts }: RewriterParts,
): (groups: TimeSpan, isAgain: boolean) => Promise<string | undefined> {
  // Where a pattern names them, they are learnt from the results.
  const columns = new Set(fieldsWritten(select));
  const tagColumns = tagColumnsOf(select);
  const keepsTimes = select.fields.some(({ expression }) => anyExpression(expression, picksPoints));
  const isOwnTime = (time: bigint): boolean => {
    return keepsTimes || windowOf(interval, time).start === time;
  };
  return async (groups, isAgain) => {
    const { into } = select;
    const all = isAgain && widened(select, (name) => isField(name, select, { place, parts }));
    if (all === false || all === undefined || into === undefined) {
      const rows = withColumns(rowsOf(groups), columns);
      return (await writeInto(rows, select, parts.write)).message;
    }
    let refused: string | undefined;
    let count = 1n;
    for (let { from } = groups; from < groups.to; ) {
      const most = isUniform(interval) ? from + count * interval.ns : groups.to;
      const part = { from, to: most < groups.to ? most : groups.to };
      const results = new Results(into, columns, tagColumns);
      const { message } = await writeInto(results.noted(rowsOf(part)), select, parts.write);
      refused ??= message;
      await results.removeOthers(all, part, { place, isOwnTime, parts });
      if (results.count * 2 < VALUES_AT_ONCE) count *= 2n;
      else if (count > 1n) count /= 2n;
      from = part.to;
    }
    return refused;
  };
}

/** Such as top(): its rows have the times of their points. */
function picksPoints(part: Expression): boolean {
  if (part.kind !== "call") return false;
  const { kind, returnsRows } = factsOf(part);
  return kind === "selector" && returnsRows === true;
}

async function* withColumns(
  chunks: AsyncIterable<SeriesChunk>,
  columns: Set<string>,
): AsyncGenerator<SeriesChunk> {
  for await (const chunk of chunks) {
    for (let at = 1; at < chunk.columns.length; at++) columns.add(chunk.columns[at] ?? "");
    yield chunk;
  }
}

/** Whether a source has a field of this name. */
function isField(
  field: string,
  { sources }: SelectStatement,
  { place, parts }: Pick<RewriterParts, "place" | "parts">,
): boolean {
  const { catalog } = parts;
  return measurementsIn(sources).some(({ database, name, regex }) => {
    const found = catalog.database(database === "" ? place.database : database);
    if (found === undefined) return false;
    if (regex === undefined) return catalog.measurement(found, name)?.field(field) !== undefined;
    return [...catalog.measurements(found)].some((each) => each.field(field) !== undefined);
  });
}
