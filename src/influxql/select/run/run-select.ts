/**
 * Executes a planned SELECT by listing its groups and producing each group's rows on demand. It
 * runs both top-level queries and subqueries.
 */
import { compareKeys } from "../../../base/key.ts";
import type { Call, SelectStatement } from "../../ast.ts";
import {
  POINT_TIME_NS_MAX,
  POINT_TIME_NS_MIN,
} from "../../../models/series/catalog/series-time.ts";
import { stableSortIndexes } from "../../functions/stable-sort.ts";
import { functionTraitsOf, isTopOrBottom } from "../../functions/function-traits.ts";
import type { SelectContext, CellValue } from "../../result.ts";
import type { AggregateSettings } from "./aggregate.ts";
import { GroupAggregator } from "./aggregate.ts";
import type { FunctionResultSeries } from "./function-result-series.ts";
import { fillValueForMissingResult } from "./function-result-series.ts";
import { checkArgumentTypes } from "../plan/check-types.ts";
import {
  collectInputColumns,
  selectedInputColumns,
  tieBreakColumnIndexes,
} from "../plan/collect-input-columns.ts";
import type { ResultGroup } from "../plan/groups.ts";
import { planResultGroups } from "../plan/groups.ts";
import { limitSeries } from "../plan/limit-series.ts";
import type { RandomAccessList } from "../plan/list.ts";
import { mapList, selectByIndexes, reversedList } from "../plan/list.ts";
import { readPointBlocks, firstTimeOfAnyStream } from "./merge-points.ts";
import type { EventLoopPacer, PausableWork } from "../plan/pacer.ts";
import type { SelectPlan, InputColumn } from "../plan/plan.ts";
import { QueryError } from "../compile/query-error.ts";
import { RowBuilder, inputColumnIndex, createRowBuilderInputs } from "./row-builder.ts";
import { HavingSortLimitStage } from "./having-sort-limit-stage.ts";
import { IncrementalAggregator } from "./incremental-aggregator.ts";
import type { ScanTimeBounds } from "../compile/time-bounds.ts";
import { inferExpressionType } from "../compile/types.ts";
import { windowContaining } from "../compile/windows.ts";
import type { TimeWindow } from "../compile/windows.ts";
import { ShardedGroupReader } from "./sharded-group-reader.ts";

export type ResultRows = readonly (readonly CellValue[])[];

export interface SelectExecutionSettings {
  /** Whether points with equal times are returned in series order instead of InfluxDB's order. */
  readonly keepsSeriesOrder?: boolean;
  readonly context: SelectContext;
  readonly pacer: EventLoopPacer;
  readonly countPoints: (count: number) => void;
  /** Called with the run of the query and of each subquery, innermost first. */
  readonly onPrepared?: (run: SelectExecution) => void;
}

export class SelectExecution {
  readonly plan: SelectPlan;
  readonly #settings: SelectExecutionSettings;
  readonly #slots: readonly InputColumn[];
  readonly #bounds: ScanTimeBounds;
  /** The number of rows that are built between two chances to pause. */
  readonly #stepRows: number;
  #aggregation: GroupAggregator | undefined;
  #seamless: IncrementalAggregator | undefined;
  #builder: RowBuilder | undefined;
  #rawSlots: RawSlots | undefined;
  #shardedGroups: ShardedGroupReader | undefined;

  constructor(plan: SelectPlan, settings: SelectExecutionSettings) {
    this.plan = plan;
    this.#settings = settings;
    this.#slots = collectInputColumns(plan);
    this.#stepRows = Math.min(ROWS_PER_STEP, Math.ceil(CELLS_PER_STEP / plan.columns.length));
    const { range, isAscending } = plan.compiled;
    this.#bounds = {
      from: range.from ?? POINT_TIME_NS_MIN,
      to: range.to ?? POINT_TIME_NS_MAX,
      isAscending,
    };
  }

  /** Returns the groups in result order, or an empty list if the query cannot produce rows. */
  *planGroups(): PausableWork<RandomAccessList<ResultGroup>> {
    const groups = yield* this.#orderedGroups();
    const { context, countPoints, pacer } = this.#settings;
    const { shards } = context;
    const hasSeries = this.plan.inputs.some(({ kind }) => kind === "measurement");
    if (shards === undefined || !hasSeries) return groups;
    this.#shardedGroups = yield* ShardedGroupReader.of(groups, { shards, countPoints, pacer });
    return this.#shardedGroups.groups;
  }

  *#orderedGroups(): PausableWork<RandomAccessList<ResultGroup>> {
    const { plan } = this;
    const { context, countPoints, pacer } = this.#settings;
    const { statement, isRaw, hasPlainColumns, isAscending } = plan.compiled;
    if (this.#bounds.from > this.#bounds.to || !this.#hasKnownColumns()) return [];
    const { interval } = plan.compiled;
    const gapNs = context.seamless?.gapNs;
    if (!isRaw && interval !== undefined && gapNs !== undefined) {
      this.#seamless = new IncrementalAggregator({
        ...this.#aggregateSettings(),
        interval,
        gapNs,
        pacer,
      });
    } else if (!isRaw) this.#aggregation = new GroupAggregator(this.#aggregateSettings());
    const groups = yield* planResultGroups(plan, {
      context,
      slots: this.#slots,
      isOrdered: isRaw || hasPlainColumns || !plan.calls.every((call) => isOrderIndependent(call)),
      countPoints,
    });
    const limited = yield* limitSeries(groups, statement, context.memory);
    if (limited.length > 0) checkArgumentTypes(plan);
    if (isAscending) return yield* orderByTags(limited, statement);
    // The aggregated rows of a subquery keep the order of its groups, even in a descending query.
    const isNested = statement.sources.some(({ kind }) => kind === "subquery");
    const turned = mapList(limited, (group) => {
      const isKept = isNested && group.streams.at(0)?.rowTies === "streams";
      return isKept ? group : { ...group, streams: reversedList(group.streams) };
    });
    return yield* orderByTags(reversedList(turned), statement);
  }

  /** Returns whether any column has a known type. Otherwise all are empty and there are no rows. */
  #hasKnownColumns(): boolean {
    const { plan } = this;
    if (plan.compiled.isRaw) return plan.types.slice(1).some((type) => type !== "unknown");
    return plan.calls.some((call) => inferExpressionType(call, plan.typeOfReference) !== "unknown");
  }

  #aggregateSettings(): AggregateSettings {
    const { plan } = this;
    const { statement, range } = plan.compiled;
    const { limits, memory, random, shards } = this.#settings.context;
    const isShared = shards && plan.isStored;
    const [only, ...others] = plan.calls;
    const inner = (call: Call): Call => {
      const first = call.args[0];
      return first?.kind === "call" ? inner(first) : call;
    };
    return {
      plan,
      fill: statement.fill,
      bounds: this.#bounds,
      hasStart: range.from !== undefined,
      bucketsMax: limits.bucketsMax,
      heldMax: limits.heldMax,
      memory,
      random,
      isSelector:
        only !== undefined && others.length === 0 && functionTraitsOf(only).kind === "selector",
      tieSlots: tieBreakColumnIndexes(plan, this.#slots),
      foldOnShards: isShared ? (group, scan) => this.#shardedGroups?.fold(group, scan) : undefined,
      slotOf: (call) => {
        const arg = inner(call).args[0];
        return arg?.kind === "reference"
          ? inputColumnIndex(this.#slots, arg.name, plan.typeOfReference(arg))
          : -1;
      },
      tagSlotsOf: (call) => {
        if (!isTopOrBottom(call) || call.args.length < 3) return undefined;
        return call.args.slice(1, -1).flatMap((arg) => {
          if (arg.kind !== "reference" || plan.typeOfReference(arg) !== "tag") return [];
          return [inputColumnIndex(this.#slots, arg.name, "tag")];
        });
      },
    };
  }

  /**
   * Yields the rows of a group in batches, with the time as the first column. A SELECT that is
   * computed one time span at a time (window-dependencies.ts) yields only the rows within `wanted`.
   */
  async *rows(group: ResultGroup, wanted?: ScanTimeBounds): AsyncGenerator<ResultRows> {
    const { memory, seamless } = this.#settings.context;
    const bounds = seamless && wanted ? this.#within(wanted) : this.#bounds;
    if (bounds.from > bounds.to) return;
    const filter = new HavingSortLimitStage(this.plan, memory);
    const { isRaw } = this.plan.compiled;
    const source = isRaw
      ? this.#rawRows(group, bounds)
      : this.#joinCalls(await this.#compute(group, bounds));
    try {
      for await (const rows of source) {
        const kept = filter.take(rows);
        if (kept.length > 0) yield kept;
        if (filter.isDone) return;
      }
      if (!filter.hasBufferedRows) return;
      const { pacer } = this.#settings;
      const sorted = await pacer.run(filter.finish());
      for (let at = 0; at < sorted.length; at += ROWS_PER_STEP) {
        yield sorted.slice(at, at + ROWS_PER_STEP);
        if (pacer.isDue()) await pacer.pause();
      }
    } finally {
      filter.end();
    }
  }

  /**
   * For a SELECT that is computed one time span at a time (window-dependencies.ts), returns the
   * windows whose rows depend on the group's points in `span`.
   */
  async affectedWindows(group: ResultGroup, span: TimeWindow): Promise<TimeWindow> {
    const bounds = this.#within({ from: span.start, to: span.end - 1n });
    if (this.#seamless === undefined || bounds.from > bounds.to) return span;
    return this.#seamless.affectedWindows(group, bounds);
  }

  #within({ from, to }: Pick<ScanTimeBounds, "from" | "to">): ScanTimeBounds {
    const all = this.#bounds;
    return { ...all, from: from > all.from ? from : all.from, to: to < all.to ? to : all.to };
  }

  async *#rawRows(group: ResultGroup, bounds: ScanTimeBounds): AsyncGenerator<ResultRows> {
    const builder = (this.#builder ??= new RowBuilder(this.plan, this.#slots));
    const state = createRowBuilderInputs();
    const { driving, ties } = (this.#rawSlots ??= rawSlots(this.#slots, this.plan));
    const { keepsSeriesOrder, pacer } = this.#settings;
    const wanted = rowsWanted(this.plan.compiled.statement) ?? Infinity;
    const options = {
      bounds: { ...bounds, takesFew: wanted <= FEW_ROWS },
      pacer,
      rowsWanted: wanted,
      tieSlots: keepsSeriesOrder === true ? undefined : ties,
      driving,
    };
    for await (const block of readPointBlocks(group.streams, options)) {
      let rows: CellValue[][] = [];
      let at = 0;
      for (const points of block.points) {
        if (rows.length === this.#stepRows) {
          yield rows;
          rows = [];
          if (pacer.isDue()) await pacer.pause();
        }
        const row = block.rows[at++] ?? 0;
        state.points = points;
        state.row = row;
        rows.push(builder.build(points.time(row), state));
      }
      yield rows;
    }
  }

  async #compute(
    group: ResultGroup,
    all: ScanTimeBounds,
  ): Promise<readonly FunctionResultSeries[]> {
    const { pacer } = this.#settings;
    if (this.#seamless !== undefined) {
      if (pacer.isDue()) await pacer.pause();
      return this.#seamless.compute(group, all);
    }
    const wanted = rowsWanted(this.plan.compiled.statement);
    if (wanted !== undefined) {
      for await (const bounds of this.#firstBounds(group, wanted)) {
        const part = new GroupAggregator({ ...this.#aggregateSettings(), bounds });
        const found = await part.compute(group, pacer);
        if (found.some(({ times }) => times.length >= wanted)) return found;
      }
    }
    return (await this.#aggregation?.compute(group, pacer)) ?? [];
  }

  /**
   * Yields growing prefixes of the time range, since the first windows may already satisfy LIMIT.
   * Yields nothing if a later point could change an earlier row.
   */
  async *#firstBounds(group: ResultGroup, wanted: number): AsyncGenerator<ScanTimeBounds> {
    const { plan } = this;
    const { interval, statement } = plan.compiled;
    if (interval === undefined || interval.months > 0) return;
    if (statement.fill?.mode === "linear" || !plan.calls.every((call) => isOrderIndependent(call)))
      return;
    if (plan.calls.some((call) => call.args[0]?.kind === "call")) return;
    const all = this.#bounds;
    const first = all.isAscending
      ? (plan.compiled.range.from ??
        (await firstTimeOfAnyStream(group.streams, all, this.#settings.pacer)))
      : all.to;
    if (first === undefined) return;
    const length = interval.ns * BigInt(wanted);
    for (let times = 1n; times <= LONGEST_TRY; times *= TRY_GROWTH) {
      const end = all.isAscending
        ? windowContaining(interval, first + length * times).start - 1n
        : windowContaining(interval, first - length * times).end;
      if (all.isAscending ? end >= all.to : end <= all.from) return;
      yield all.isAscending ? { ...all, to: end } : { ...all, from: end };
    }
  }

  /**
   * Combines the results of the calls into rows, one for each time at which any call has a result.
   */
  async *#joinCalls(series: readonly FunctionResultSeries[]): AsyncGenerator<ResultRows> {
    const cells = series.reduce((sum, { times }) => sum + times.length, 0);
    const { memory } = this.#settings.context;
    memory.hold(cells * CELL_BYTES);
    try {
      const { pacer } = this.#settings;
      for (const rows of this.#joinedRows(series)) {
        yield rows;
        if (rows.length === this.#stepRows && pacer.isDue()) await pacer.pause();
      }
    } finally {
      memory.release(cells * CELL_BYTES);
    }
  }

  *#joinedRows(series: readonly FunctionResultSeries[]): Generator<ResultRows> {
    const { plan } = this;
    const builder = (this.#builder ??= new RowBuilder(plan, this.#slots));
    const state = createRowBuilderInputs();
    const { fill } = plan.compiled.statement;
    const missing = plan.calls.map((call) =>
      fillValueForMissingResult(fill, inferExpressionType(call, plan.typeOfReference)),
    );
    // Apply fill(previous) here, unless `#seamless` computed the results and so has already filled
    // them.
    const keepsLast = fill?.mode === "previous" && this.#seamless === undefined;
    const positions = series.map(() => 0);
    const { isAscending } = this.#bounds;
    let rows: CellValue[][] = [];
    for (;;) {
      const time = nextTime(series, positions, isAscending);
      if (time === undefined) break;
      state.points = undefined;
      for (let call = 0; call < series.length; call++) {
        const { times, values, points, rows: ownRows } = series[call] as FunctionResultSeries;
        const position = positions[call] ?? 0;
        if (times[position] === time) {
          state.values[call] = values[position] ?? null;
          if (points[position] !== undefined) state.points = points[position];
          state.row = ownRows[position] ?? 0;
          positions[call] = position + 1;
        } else if (!keepsLast) state.values[call] = missing[call] ?? null;
      }
      rows.push(builder.build(time, state));
      if (rows.length < this.#stepRows) continue;
      yield rows;
      rows = [];
    }
    yield rows;
  }
}

const ROWS_PER_STEP = 1024;
const CELLS_PER_STEP = 32 * ROWS_PER_STEP;
/** The estimated memory usage of one buffered function result: its time, value and point. */
const CELL_BYTES = 60;
/**
 * A query that needs no more rows than this is likely to find them in the first part of a series.
 */
const FEW_ROWS = 1000;

/**
 * A query with LIMIT first tries a prefix of its time range. These are the factor by which the
 * prefix grows, and its maximum length in multiples of the windows needed.
 */
const TRY_GROWTH = 8n;
const LONGEST_TRY = 512n;

/** Returns the number of rows needed per series, or undefined if all rows are needed. */
function rowsWanted({ limit, offset, having, orderBy }: SelectStatement): number | undefined {
  const isByTime = orderBy.every(({ name }) => name.toLowerCase() === "time");
  return limit === 0 || having !== undefined || !isByTime ? undefined : limit + offset;
}

function nextTime(
  series: readonly FunctionResultSeries[],
  positions: readonly number[],
  isAscending: boolean,
): bigint | undefined {
  let next: bigint | undefined;
  for (let call = 0; call < series.length; call++) {
    const time = series[call]?.times[positions[call] ?? 0];
    if (time === undefined) continue;
    if (next === undefined || (isAscending ? time < next : time > next)) next = time;
  }
  return next;
}

/**
 * The indexes of the input columns that select and order the points of a raw query. All groups
 * share them.
 */
interface RawSlots {
  /** A point produces a row only if it has at least one of these fields. */
  readonly driving: readonly number[];
  readonly ties: readonly number[];
}

function rawSlots(slots: readonly InputColumn[], plan: SelectPlan): RawSlots {
  // Exclude the input columns that only the WHERE condition reads, which come last.
  const selected = slots.slice(0, selectedInputColumns(plan).length);
  const driving = selected.flatMap((slot, index) =>
    slot.type === "tag" || slot.type === "unknown" ? [] : [index],
  );
  return { driving, ties: tieBreakColumnIndexes(plan, slots) };
}

/** Returns whether a call's result is independent of the order in which series are read. */
function isOrderIndependent(call: Call): boolean {
  const first = call.args[0];
  if (first?.kind === "call" && call.name !== "count") return isOrderIndependent(first);
  return functionTraitsOf(call).isOrderless === true;
}

/** Applies ORDER BY on GROUP BY tags, which sorts the series rather than their rows. */
function* orderByTags(
  groups: RandomAccessList<ResultGroup>,
  { orderBy }: SelectStatement,
): PausableWork<RandomAccessList<ResultGroup>> {
  let ordered = groups;
  for (const { name, isAscending } of orderBy.toReversed()) {
    if (name.toLowerCase() === "time") continue;
    const sign = isAscending ? 1 : -1;
    const values: string[] = [];
    for (const { tags } of ordered) {
      values.push(tags.find(([key]) => key === name)?.[1] ?? "");
      if (values.length % ROWS_PER_STEP === 0) yield;
    }
    const positions = yield* stableSortIndexes(
      Uint32Array.from(values, (_value, position) => position),
      (a, b) => compareKeys(values[a] ?? "", values[b] ?? "") * sign,
    );
    ordered = selectByIndexes(ordered, positions);
  }
  return ordered;
}

/** Returns a counter that throws once more than `max` points were read. 0 means no limit. */
export function createPointLimitCounter(max: number): (count: number) => void {
  let total = 0;
  return (count) => {
    total += count;
    if (max > 0 && total > max) {
      throw new QueryError(`max-select-point limit exceeed: (${total}/${max})`);
    }
  };
}
