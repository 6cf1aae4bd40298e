/**
 * Runs SELECT. The statement is compiled (compile.ts: checks that need no data), planned against
 * the catalog (plan.ts), then executed group by group. A group is one series of the result, and
 * only its data is in memory.
 */
import type { SelectStatement } from "./ast.ts";
import { ScopedMemoryAccount } from "./memory-account.ts";
import type { SelectContext, SeriesChunk, CellValue } from "./result.ts";
import { compileSelectInContext } from "./select/compile/compile.ts";
import type { ResultGroup } from "./select/plan/groups.ts";
import { EventLoopPacer } from "./select/plan/pacer.ts";
import { prepareSelect } from "./select/run/prepare-select.ts";
import type { SelectExecutionSettings, SelectExecution } from "./select/run/run-select.ts";
import { createPointLimitCounter } from "./select/run/run-select.ts";

/** A chunk is encoded in one step. This many cells are 10,000 rows of 20 columns. */
const CHUNK_CELLS_MAX = 200_000;
/** This many characters of a string take as long to escape, send and garbage-collect as a cell. */
const CELL_CHARACTERS = 8;

/**
 * Yields the result in chunks, series by series. Errors match InfluxDB 1.x, and those that 1.x
 * detects before execution are thrown before the first chunk.
 */
export async function* executeSelect(
  statement: SelectStatement,
  given: SelectContext,
): AsyncGenerator<SeriesChunk> {
  const compiled = compileSelectInContext(statement, given);
  const warnings = new Set<string>();
  const memory = new ScopedMemoryAccount(given.memory);
  const context = { ...given, memory, warn: (message: string) => warnings.add(message) };
  const settings: SelectExecutionSettings = {
    context,
    pacer: new EventLoopPacer(context),
    countPoints: createPointLimitCounter(context.limits.pointsMax),
  };
  const { seamless, limits } = context;
  const wanted = seamless && { from: seamless.from, to: seamless.to - 1n, isAscending: true };
  let hasRows = false;
  try {
    const run = await settings.pacer.run(prepareSelect(compiled, settings, []));
    const hasStrings = run.plan.types.includes("string");
    for (const group of await settings.pacer.run(run.planGroups())) {
      if (given.wants?.(group) === false) {
        if (settings.pacer.isDue()) await settings.pacer.pause();
        continue;
      }
      let kept: (readonly CellValue[])[] = [];
      let keptCells = 0;
      for await (const rows of run.rows(group, wanted)) {
        for (const row of rows) {
          if (kept.length === limits.chunkRows || keptCells >= CHUNK_CELLS_MAX) {
            yield chunkOf(run, group, { rows: kept, isPartial: true });
            kept = [];
            keptCells = 0;
            if (settings.pacer.isDue()) await settings.pacer.pause();
          }
          kept.push(row);
          keptCells += hasStrings ? weighCells(row) : row.length;
        }
      }
      if (kept.length === 0) continue;
      hasRows = true;
      yield chunkOf(run, group, { rows: kept, isPartial: false });
    }
  } finally {
    memory.end();
  }
  // The warnings explain why a result is empty, so they are dropped if it has rows.
  if (!hasRows) for (const message of warnings) given.warn(message);
}

function weighCells(row: readonly CellValue[]): number {
  let cells = row.length;
  for (const cell of row) if (typeof cell === "string") cells += cell.length / CELL_CHARACTERS;
  return cells;
}

function chunkOf(
  { plan }: SelectExecution,
  { name, tags }: ResultGroup,
  { rows, isPartial }: Pick<SeriesChunk, "rows" | "isPartial">,
): SeriesChunk {
  const { timeZone } = plan.compiled.statement;
  const chunk = { name, tags, columns: plan.columns, types: plan.types, rows, isPartial };
  return timeZone === undefined ? chunk : { ...chunk, timeZone };
}
