/**
 * Row sources for joins and merges. Each side is a separate query, grouped by the tags to match.
 */
import { compareKeys } from "../../../base/key.ts";
import type { JoinType } from "../../ast.ts";
import type { ColumnType } from "../../column-type.ts";
import { stableSortIndexes } from "../../functions/stable-sort.ts";
import type { MemoryAccount } from "../../memory-account.ts";
import type { Tags } from "../../select-data-source.ts";
import type { SourceColumns } from "../plan/expand.ts";
import type { ResultGroup } from "../plan/groups.ts";
import type { JoinSide } from "./join-rows.ts";
import { joinRows } from "./join-rows.ts";
import type { RandomAccessList } from "../plan/list.ts";
import { LazyList, mapList } from "../plan/list.ts";
import type { PausableWork } from "../plan/pacer.ts";
import type { Row } from "../plan/row-reader.ts";
import { RowReader, timeOfRow } from "../plan/row-reader.ts";
import type { RowSourceSeries, RowSource } from "../plan/row-source.ts";
import type { SelectExecution } from "./run-select.ts";
import { rowsToPointBatches } from "./subquery-source.ts";
import type { ScanTimeBounds } from "../compile/time-bounds.ts";

export interface JoinInput {
  /**
   * The prefix of the side's columns (alias.column), or "" if their names are already qualified.
   */
  readonly alias: string;
  /** The side's contribution to the name of the joined series. */
  readonly title: string;
  readonly run: SelectExecution;
}

export interface JoinRowSourceOptions {
  readonly type: JoinType;
  readonly toleranceNs: bigint | undefined;
  readonly dimensions: readonly string[];
  readonly memory: MemoryAccount;
}

/** The number of rows that are collected into one batch. */
const ROWS_PER_BATCH = 1024;
/**
 * The number of groups matched between two chances to yield to the event loop, and the estimated
 * memory per group.
 */
const GROUPS_PER_STEP = 256;
const MATCH_BYTES = 200;

/** The groups, one per side, that have the same tags. */
interface MatchedGroup {
  readonly tags: Tags;
  readonly groups: (ResultGroup | undefined)[];
}

export class JoinRowSource implements RowSource {
  readonly columns: SourceColumns;
  readonly columnNames: readonly string[];
  readonly #types: readonly ColumnType[];
  readonly #sides: readonly JoinInput[];
  readonly #options: JoinRowSourceOptions;

  constructor(sides: readonly JoinInput[], options: JoinRowSourceOptions) {
    const names = sides.flatMap(({ alias, run }) =>
      run.plan.columns.slice(1).map((column) => (alias === "" ? column : `${alias}.${column}`)),
    );
    const types = sides.flatMap(({ run }) => run.plan.types.slice(1));
    this.columnNames = names;
    this.columns = {
      fields: new Map(names.map((name, i) => [name, types[i] ?? "unknown"])),
      tags: new Set(options.dimensions),
    };
    this.#types = ["time", ...types];
    this.#sides = sides;
    this.#options = options;
  }

  *planGroups(): PausableWork<RandomAccessList<RowSourceSeries>> {
    const { type, memory } = this.#options;
    const isFirstOnly = type === "left" || type === "asof";
    const isWanted = (indexes: GroupIndexes): boolean => {
      const needed = isFirstOnly ? indexes.slice(0, 1) : indexes;
      return type === "full" || needed.every((index) => index !== undefined);
    };
    const name = this.#sides.map(({ title }) => title).join("_join_");
    return mapList(yield* matchGroups(this.#sides, isWanted, memory), (matched) => ({
      name,
      tags: matched.tags,
      isUnordered: false,
      tieColumns: undefined,
      batches: (bounds) => batchesOf(this.#rows(matched, bounds), { types: this.#types, bounds }),
    }));
  }

  #rows({ groups }: MatchedGroup, bounds: ScanTimeBounds): AsyncIterable<Row> {
    const sides = this.#sides.map(({ run }, side): JoinSide => {
      const group = groups[side];
      return {
        rows: group === undefined ? noRows() : run.rows(group, bounds),
        width: run.plan.columns.length - 1,
      };
    });
    const { type, toleranceNs } = this.#options;
    return joinRows(sides, { type, toleranceNs, isAscending: bounds.isAscending });
  }
}

/**
 * The name of the series that merge() returns, and of the column that identifies a row's source.
 */
const mergedName = "merged";
const originColumn = "_orig_series";

/** Merges the rows of all sides into one time-ordered stream. */
export class MergeRowSource implements RowSource {
  readonly columns: SourceColumns;
  readonly columnNames: readonly string[];
  readonly #types: readonly ColumnType[];
  readonly #sides: readonly JoinInput[];
  readonly #memory: MemoryAccount;

  constructor(sides: readonly JoinInput[], dimensions: readonly string[], memory: MemoryAccount) {
    const fields = new Map<string, ColumnType>([[originColumn, "string"]]);
    for (const { run } of sides) {
      for (const [i, name] of run.plan.columns.slice(1).entries()) {
        if (!fields.has(name)) fields.set(name, run.plan.types[i + 1] ?? "unknown");
      }
    }
    this.columns = { fields, tags: new Set(dimensions) };
    this.columnNames = [...fields.keys()];
    this.#types = ["time", ...fields.values()];
    this.#sides = sides;
    this.#memory = memory;
  }

  *planGroups(): PausableWork<RandomAccessList<RowSourceSeries>> {
    return mapList(yield* matchGroups(this.#sides, () => true, this.#memory), (matched) => ({
      name: mergedName,
      tags: matched.tags,
      isUnordered: false,
      tieColumns: undefined,
      batches: (bounds) => batchesOf(this.#rows(matched, bounds), { types: this.#types, bounds }),
    }));
  }

  async *#rows({ groups }: MatchedGroup, bounds: ScanTimeBounds): AsyncGenerator<Row> {
    const { isAscending } = bounds;
    const readers = this.#sides.map(({ run, alias }, side) => {
      const group = groups[side];
      const indexes = this.columnNames.map((name) => run.plan.columns.indexOf(name, 1));
      const rows = group === undefined ? noRows() : run.rows(group, bounds);
      return { reader: new RowReader(rows), places: indexes, alias: group?.name ?? alias };
    });
    for (;;) {
      let next: (typeof readers)[number] | undefined;
      let nextTime = 0n;
      for (const each of readers) {
        if (each.reader.isEmpty) await each.reader.fill();
        const row = each.reader.next;
        if (row === undefined) continue;
        const time = timeOfRow(row);
        if (next !== undefined && (isAscending ? time >= nextTime : time <= nextTime)) continue;
        next = each;
        nextTime = time;
      }
      const row = next?.reader.next;
      if (next === undefined || row === undefined) return;
      next.reader.skip();
      const { alias, places } = next;
      yield [
        nextTime,
        ...this.columnNames.map((name, i) =>
          name === originColumn ? alias : (row[places[i] ?? -1] ?? null),
        ),
      ];
    }
  }
}

async function* noRows(): AsyncGenerator<readonly Row[]> {
  // Yield nothing. This stands in for a side of the join that has no series with the requested
  // tags.
}

/** The index of the matching group in each side's result, or undefined where a side has none. */
type GroupIndexes = readonly (number | undefined)[];

/** Matches the groups with equal tags across sides. Tags are unique within each side. */
function* matchGroups(
  sides: readonly JoinInput[],
  isWanted: (indexes: GroupIndexes) => boolean,
  memory: MemoryAccount,
): PausableWork<RandomAccessList<MatchedGroup>> {
  const matched = new Map<string, (number | undefined)[]>();
  const lists: RandomAccessList<ResultGroup>[] = [];
  for (const [side, { run }] of sides.entries()) {
    const groups = yield* run.planGroups();
    lists.push(groups);
    memory.hold(groups.length * MATCH_BYTES);
    let index = 0;
    for (const { tags } of groups) {
      const key = tags.map(([, value]) => value).join("\0");
      let indexes = matched.get(key);
      if (indexes === undefined) matched.set(key, (indexes = sides.map(() => undefined)));
      indexes[side] = index++;
      if (index % GROUPS_PER_STEP === 0) yield;
    }
  }
  const entries = [...matched].filter(([, places]) => isWanted(places));
  const keyOf = (at: number): string => entries[at]?.[0] ?? "";
  const order = yield* stableSortIndexes(
    Uint32Array.from(entries, (_entry, at) => at),
    (a, b) => compareKeys(keyOf(a), keyOf(b)),
  );
  return new LazyList(order.length, (at) => {
    const indexes = entries[order[at] ?? 0]?.[1] ?? [];
    const groups = indexes.map((index, side) => {
      return index === undefined ? undefined : lists[side]?.at(index);
    });
    return { tags: groups.find((group) => group !== undefined)?.tags ?? [], groups };
  });
}

async function* batchesOf(
  rows: AsyncIterable<Row>,
  { types, bounds }: { readonly types: readonly ColumnType[]; readonly bounds: ScanTimeBounds },
) {
  let kept: Row[] = [];
  for await (const row of rows) {
    kept.push(row);
    if (kept.length < ROWS_PER_BATCH) continue;
    yield* rowsToPointBatches(kept, types, bounds);
    kept = [];
  }
  yield* rowsToPointBatches(kept, types, bounds);
}
