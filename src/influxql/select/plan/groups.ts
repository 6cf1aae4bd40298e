/**
 * Builds the groups of a planned SELECT without reading any points. A group has a name, values for
 * the GROUP BY tags, and streams of points (one per series or subquery group). Groups are sorted by
 * name and tags, and streams by series key.
 */
import { must } from "../../../base/assert.ts";
import { compareKeys } from "../../../base/key.ts";
import { getOrCreate } from "../../../base/maps.ts";
import type { Expression, Reference } from "../../ast.ts";
import type { SeriesReadView } from "../../../models/series/columns/series-scan.ts";
import { POINT_TIME_NS_MIN } from "../../../models/series/catalog/series-time.ts";
import type { MeasurementReadSpec } from "../../shard-point-reader.ts";
import type { SelectContext } from "../../result.ts";
import type { FieldInfo, Tags } from "../../select-data-source.ts";
import { countNodes, someSubexpression } from "../../walk.ts";
import type { MixedTypeColumn } from "./cast-column.ts";
import { castPreservesValues } from "./cast-column.ts";
import type { SourceColumns } from "./expand.ts";
import { filterBatch, filterBatchInSteps, filterRowsPerStep } from "./filter-batch.ts";
import type { StreamFilter } from "./filter-batch.ts";
import type { RandomAccessList } from "./list.ts";
import { LazyList } from "./list.ts";
import type { PausableWork } from "./pacer.ts";
import type { MeasurementInput, SubqueryOrJoinInput, SelectPlan, InputColumn } from "./plan.ts";
import type { InputColumnBinding, QueryPointBatch } from "./points.ts";
import { findTagValue } from "./points.ts";
import type { PointFilter, FilterInputColumn } from "./predicate.ts";
import { compilePointFilter, isTagReference, evaluateTagComparisons } from "./predicate.ts";
import { QueryError } from "../compile/query-error.ts";
import { castTargetType } from "../compile/types.ts";
import { compareTags, findCandidateSeriesPausable } from "./series-finder.ts";
import { SeriesGroupingTable } from "./series-grouping-table.ts";
import type { ScanTimeBounds } from "../compile/time-bounds.ts";
import { windowContaining } from "../compile/windows.ts";

/** The number of series processed between two chances to yield to the event loop. */
const SERIES_PER_STEP = 64;
/** A step has fewer series if it would evaluate more nodes of the condition than this. */
const NODES_PER_STEP = 4096;
/** The default number of series above which stream objects are created lazily. */
const FEW_SERIES = 10_000;
/** The estimated memory usage of a stream object, including its tags. */
const STREAM_BYTES = 700;

/** The next points of a stream, or undefined after work without a result, so the reader can pause. */
export type StreamStep = QueryPointBatch | undefined;

export interface PointStream {
  readonly tags: Tags;
  /**
   * Whether the stream is concatenated with others instead of merged by time (see RowSourceSeries).
   */
  readonly isUnordered: boolean;
  /**
   * For the rows of a subquery, the indexes of the input columns that break time ties, or "streams"
   * to use stream order.
   */
  readonly rowTies: readonly number[] | "streams" | undefined;
  /** The stored series that the stream reads. It is absent for the rows of a subquery. */
  readonly series?: SeriesReadPlan;
  read(bounds: ScanTimeBounds): Iterable<StreamStep> | AsyncIterable<StreamStep>;
}

export interface SeriesReadPlan {
  readonly source: MeasurementReadSpec;
  readonly binding: InputColumnBinding;
  readonly id: number;
  /** The filter for the series' points, or "all" if every point matches. */
  readonly filter: PointFilter | "all";
}

export interface ResultGroup {
  readonly name: string;
  /** The values of the GROUP BY tags, sorted by tag name. */
  readonly tags: Tags;
  readonly streams: RandomAccessList<PointStream>;
  /** The group's index within its SELECT. It is set only if the points are sharded. */
  readonly place?: number;
}

export interface GroupPlanningSettings {
  readonly context: SelectContext;
  readonly slots: readonly InputColumn[];
  /** Whether the order of the streams affects the result. */
  readonly isOrdered: boolean;
  /** Counts points read; throws when there are too many. */
  readonly countPoints: (count: number) => void;
}

/** The members of an input: the series of a measurement, or the row groups of a subquery. */
interface Members {
  readonly count: number;
  readonly perStep: number;
  nameOf(member: number): string;
  tagsOf(member: number): Tags;
  /** Returns a member's stream, or undefined if the condition excludes all of its points. */
  streamOf(member: number, tags: Tags): PointStream | undefined;
}

export function* planResultGroups(
  plan: SelectPlan,
  settings: GroupPlanningSettings,
): PausableWork<RandomAccessList<ResultGroup>> {
  const inputs: Members[] = [];
  for (const input of plan.inputs) {
    if (inputs.length > 0) yield;
    inputs.push(
      input.kind === "measurement"
        ? yield* seriesOf(input, { plan, settings })
        : yield* rowsOf(input, { plan, settings }),
    );
  }
  const total = inputs.reduce((sum, { count }) => sum + count, 0);
  const isMany = total > (settings.context.fewSeries ?? FEW_SERIES);
  return yield* (isMany ? groupMany : groupFew)(inputs, plan, settings);
}

/** Groups a small number of streams, and creates all stream objects up front. */
function* groupFew(
  inputs: readonly Members[],
  { dimensions }: SelectPlan,
  { isOrdered, context }: GroupPlanningSettings,
): PausableWork<RandomAccessList<ResultGroup>> {
  const groups = new Map<string, OpenGroup>();
  let seen = 0;
  for (const input of inputs) {
    context.memory.hold(input.count * STREAM_BYTES);
    for (let member = 0; member < input.count; member++) {
      if (++seen % input.perStep === 0) yield;
      const tags = input.tagsOf(member);
      const stream = input.streamOf(member, tags);
      if (stream === undefined) continue;
      groupOf(groups, input.nameOf(member), dimensionTags(dimensions, tags)).streams.push(stream);
    }
  }
  const sorted = [...groups.values()].toSorted(
    (a, b) => compareKeys(a.name, b.name) || compareTags(a.tags, b.tags),
  );
  if (isOrdered) {
    for (const group of sorted) {
      if (group.streams.length > 1) group.streams.sort((a, b) => compareTags(a.tags, b.tags));
    }
  }
  return sorted;
}

/**
 * Groups many streams. It stores a few numbers for each, and creates a stream only when it is read.
 */
function* groupMany(
  inputs: readonly Members[],
  { dimensions }: SelectPlan,
  { isOrdered, context }: GroupPlanningSettings,
): PausableWork<RandomAccessList<ResultGroup>> {
  const total = inputs.reduce((sum, { count }) => sum + count, 0);
  context.memory.hold(total * 8);
  const table = new SeriesGroupingTable(total, context.memory);
  /**
   * For each row of the table, these hold the index of its input and its index within that input.
   */
  const inputOf = new Uint32Array(total);
  const memberOf = new Uint32Array(total);
  let count = 0;
  let seen = 0;
  for (const [place, input] of inputs.entries()) {
    for (let member = 0; member < input.count; member++) {
      if (++seen % input.perStep === 0) yield;
      const tags = input.tagsOf(member);
      if (input.streamOf(member, tags) === undefined) continue;
      table.add(input.nameOf(member), tags);
      inputOf[count] = place;
      memberOf[count++] = member;
    }
  }
  const { places, starts } = yield* table.group(dimensions, isOrdered);
  const streamAt = (at: number): PointStream => {
    const member = places[at] ?? 0;
    const input = must(inputs[inputOf[member] ?? 0]);
    return must(input.streamOf(memberOf[member] ?? 0, table.tagsOf(member)));
  };
  return new LazyList(starts.length - 1, (group): ResultGroup => {
    const start = starts[group] ?? 0;
    const first = places[start] ?? 0;
    const streams = new LazyList(
      (starts[group + 1] ?? 0) - start,
      (at) => streamAt(start + at),
      (at) => places[start + at] ?? 0,
    );
    const tags = dimensionTags(dimensions, table.tagsOf(first));
    return { name: table.nameOf(first), tags, streams };
  });
}

interface Scope {
  readonly plan: SelectPlan;
  readonly settings: GroupPlanningSettings;
}

interface OpenGroup extends ResultGroup {
  readonly streams: PointStream[];
}

function groupOf(groups: Map<string, OpenGroup>, name: string, tags: Tags): OpenGroup {
  let key = name;
  for (const [, value] of tags) key += `\0${value}`;
  return getOrCreate(groups, key, () => ({ name, tags, streams: [] }));
}

function dimensionTags(dimensions: readonly string[], tags: Tags): Tags {
  return dimensions.map((name) => [name, findTagValue(tags, name) ?? ""] as const);
}

const noMembers: Members = {
  count: 0,
  perStep: SERIES_PER_STEP,
  nameOf: () => "",
  tagsOf: () => [],
  streamOf: () => undefined,
};

function* seriesOf(input: MeasurementInput, { plan, settings }: Scope): PausableWork<Members> {
  const { context } = settings;
  const { info } = input;
  const { condition } = plan.compiled;
  const { policyId, measurementId, fields } = info;
  const { slots, countPoints } = settings;
  const source = { policyId, measurementId, fields, columns: input.columns, slots, condition };
  const streams = new SeriesStreamFactory(source, { view: context.data, countPoints });
  const { binding, filters } = streams;
  if (binding.places.every((location) => location === -1)) return noMembers;
  const ids = yield* findCandidateSeriesPausable(condition, {
    data: context.data,
    info,
    isField: filters.isField,
  });
  const needsTags =
    settings.isOrdered ||
    plan.dimensions.length > 0 ||
    binding.tagSlots.size > 0 ||
    filters.needsTags;
  const seriesMax = context.limits.seriesMax;
  if (seriesMax > 0 && ids.length > seriesMax) {
    throw new QueryError(`max-select-series limit exceeded: (${ids.length}/${seriesMax})`);
  }
  return {
    count: ids.length,
    perStep: filters.seriesPerStep,
    nameOf: () => info.name,
    tagsOf: (member) => (needsTags ? context.data.tagsOf(info, ids[member] ?? 0) : []),
    streamOf: (member, tags) => streams.of(ids[member] ?? 0, tags),
  };
}

type IsField = (name: string) => boolean;

interface Names {
  readonly columns: SourceColumns;
  readonly isField: IsField;
}

/**
 * Compiles the part of a condition that remains once a series' tags are known. If the condition
 * uses no tags, all series share one filter.
 */
class SeriesFilterCompiler {
  readonly seriesPerStep: number;
  readonly rowsPerStep: number;
  readonly needsTags: boolean;
  readonly isField: IsField;
  readonly #condition: Expression | undefined;
  readonly #binding: InputColumnBinding;
  readonly #columns: SourceColumns;
  #shared: PointFilter | "all" | undefined;

  constructor(
    condition: Expression | undefined,
    binding: InputColumnBinding,
    { columns, isField }: Names,
  ) {
    this.#condition = condition;
    this.#binding = binding;
    this.#columns = columns;
    this.isField = isField;
    const nodes = condition === undefined ? 1 : countNodes(condition);
    this.seriesPerStep = Math.min(SERIES_PER_STEP, Math.ceil(NODES_PER_STEP / nodes));
    this.rowsPerStep = filterRowsPerStep(nodes);
    this.needsTags =
      condition !== undefined &&
      someSubexpression(
        condition,
        (part) => part.kind === "reference" && isTagReference(part, isField),
      );
  }

  /**
   * Returns the point filter for a series, "all" if every point matches, or undefined if none can.
   */
  forTags(tags: Tags): PointFilter | "all" | undefined {
    const condition = this.#condition;
    if (condition === undefined) return "all";
    if (!this.needsTags && this.#shared !== undefined) return this.#shared;
    const reduced = evaluateTagComparisons(condition, {
      isField: this.isField,
      tag: (name) => findTagValue(tags, name) ?? "",
    });
    if (reduced === false) return undefined;
    const find = createFilterFieldResolver(this.#binding.slots, this.#columns);
    const filter = reduced === true ? "all" : compilePointFilter(reduced, find);
    if (!this.needsTags) this.#shared = filter;
    return filter;
  }
}

/**
 * Returns a function that finds the input column index and type of a field that a condition
 * references.
 */
export function createFilterFieldResolver(
  slots: readonly InputColumn[],
  columns: SourceColumns,
): (reference: Reference) => FilterInputColumn {
  return (reference) => {
    const { name } = reference;
    const type = castTargetType(reference) ?? "unknown";
    return {
      slot: slots.findIndex((slot) => slot.name === name && slot.type === type),
      type: columns.fields.get(name) ?? "unknown",
    };
  };
}

interface FieldBinding extends InputColumnBinding {
  /** The ids of the fields to scan, in the order of the batch's columns. */
  readonly fieldIds: readonly number[];
}

/** Maps a query's input columns (slots) to the fields and tags of a measurement. */
export function bindColumnsToMeasurement(
  { fields, columns }: { fields: readonly FieldInfo[]; columns: SourceColumns },
  slots: readonly InputColumn[],
): FieldBinding {
  const tagSlots = new Map<number, string>();
  const castSlots = new Set<number>();
  const mixedSlots = new Map<number, MixedTypeColumn>();
  const indexes: number[] = [];
  const fieldIds: number[] = [];
  for (const [index, slot] of slots.entries()) {
    if (slot.type === "tag") tagSlots.set(index, slot.name);
    const own = slot.type === "tag" ? undefined : columns.fields.get(slot.name);
    const field = own && fields.find(({ name }) => name === slot.name);
    indexes.push(field === undefined ? -1 : fieldIds.length);
    if (own === undefined || field === undefined) continue;
    if (!castPreservesValues(own, slot.type)) castSlots.add(index);
    const { forms, isSet } = field;
    if (forms !== undefined) {
      const type = slot.type === "unknown" ? own : slot.type;
      const placed = forms.map((form, at) => ({ type: form.type, place: fieldIds.length + at }));
      const setType = isSet === true ? field.type : undefined;
      mixedSlots.set(index, { type, forms: placed, setType });
    }
    for (const { id } of forms ?? [field]) fieldIds.push(id);
  }
  return { slots, places: indexes, tagSlots, isRows: false, castSlots, mixedSlots, fieldIds };
}

export interface SeriesScanContext extends Pick<GroupPlanningSettings, "countPoints"> {
  readonly view: Pick<SeriesReadView, "scan">;
}

/** Makes the streams of a measurement's series. */
export class SeriesStreamFactory {
  readonly source: MeasurementReadSpec;
  readonly reader: SeriesScanContext;
  readonly binding: FieldBinding;
  readonly filters: SeriesFilterCompiler;

  constructor(source: MeasurementReadSpec, reader: SeriesScanContext) {
    const { columns, slots, condition } = source;
    const isField = (name: string): boolean => columns.fields.has(name);
    this.source = source;
    this.reader = reader;
    this.binding = bindColumnsToMeasurement(source, slots);
    this.filters = new SeriesFilterCompiler(condition, this.binding, { columns, isField });
  }

  /**
   * Returns the stream of a series, or undefined if the condition excludes it. If `tags` is
   * undefined, the condition is assumed to hold.
   */
  of(id: number, tags: Tags | undefined): SeriesStream | undefined {
    const filter = tags === undefined ? "all" : this.filters.forTags(tags);
    return filter && new SeriesStream(this, id, { filter, tags: tags ?? [] });
  }
}

export class SeriesStream implements PointStream, SeriesReadPlan {
  readonly id: number;
  readonly tags: Tags;
  readonly filter: PointFilter | "all";
  readonly binding: FieldBinding;
  readonly isUnordered = false;
  readonly rowTies = undefined;
  readonly #factory: SeriesStreamFactory;

  constructor(
    of: SeriesStreamFactory,
    id: number,
    { filter, tags }: Omit<StreamFilter, "binding">,
  ) {
    this.#factory = of;
    this.id = id;
    this.tags = tags;
    this.filter = filter;
    this.binding = of.binding;
  }

  get series(): SeriesReadPlan {
    return this;
  }

  get source(): MeasurementReadSpec {
    return this.#factory.source;
  }

  *read({
    from,
    to,
    isAscending,
    takesFew = false,
    isAgain,
  }: ScanTimeBounds): Iterable<StreamStep> {
    const { source, reader, filters } = this.#factory;
    const { policyId, measurementId } = source;
    const range = { from, to, descending: !isAscending, takesFew, mayPause: true };
    const location = { policyId, measurementId, seriesId: this.id };
    let isCounted = isAgain === true;
    for (const batch of reader.view.scan(location, this.binding.fieldIds, range)) {
      if (batch.count === 0) {
        yield;
        continue;
      }
      if (!isCounted) reader.countPoints(batch.count);
      isCounted = false;
      yield batch.count > filters.rowsPerStep
        ? yield* filterBatchInSteps(batch, this, filters.rowsPerStep)
        : filterBatch(batch, this);
    }
  }
}

function* rowsOf(input: SubqueryOrJoinInput, { plan, settings }: Scope): PausableWork<Members> {
  const { source } = input;
  const binding = bindRows(input, settings.slots);
  // A condition treats every column of a subquery as a field, even if its type is unknown.
  const isField = (name: string): boolean => source.columnNames.includes(name);
  const { columns } = input;
  const filters = new SeriesFilterCompiler(plan.compiled.condition, binding, { columns, isField });
  const groups = yield* source.planGroups();
  const slotOf = (name: string): number => settings.slots.findIndex((slot) => slot.name === name);
  return {
    count: groups.length,
    perStep: filters.seriesPerStep,
    nameOf: (member) => must(groups.at(member)).name,
    tagsOf: (member) => must(groups.at(member)).tags,
    streamOf: (member, tags) => {
      const filter = filters.forTags(tags);
      if (filter === undefined) return undefined;
      const rows = must(groups.at(member));
      const ties = rows.tieColumns?.map(slotOf);
      return {
        tags,
        isUnordered: rows.isUnordered,
        rowTies: ties?.filter((slot) => slot !== -1) ?? "streams",
        async *read(bounds) {
          for await (const batch of rows.batches(boundsOfRows(bounds, plan))) {
            settings.countPoints(batch.count);
            yield batch.count > filters.rowsPerStep
              ? yield* filterBatchInSteps(batch, { binding, filter, tags }, filters.rowsPerStep)
              : filterBatch(batch, { binding, filter, tags });
          }
        },
      };
    },
  };
}

/**
 * Widens the bounds, because an aggregated row has its window's start time, which may precede them.
 */
function boundsOfRows(bounds: ScanTimeBounds, { compiled }: SelectPlan): ScanTimeBounds {
  const { interval } = compiled;
  const from =
    interval === undefined ? POINT_TIME_NS_MIN : windowContaining(interval, bounds.from).start;
  return { ...bounds, from };
}

function bindRows(
  { source }: SubqueryOrJoinInput,
  slots: readonly InputColumn[],
): InputColumnBinding {
  const tagSlots = new Map<number, string>();
  const indexes = slots.map((slot, index) => {
    const location = source.columnNames.indexOf(slot.name);
    if (location === -1 && source.columns.tags.has(slot.name)) tagSlots.set(index, slot.name);
    return location;
  });
  return { slots, places: indexes, tagSlots, isRows: true };
}
