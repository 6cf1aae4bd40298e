/**
 * Implements EXPLAIN, which estimates what a SELECT would read without running it. The output has
 * the format of InfluxDB 1.x: one section for each function and source (or each source, for raw
 * columns), with the typed expression and its cost. A "file" corresponds to a storage window, and a
 * series is counted once for each window in which it has points.
 */
import { must } from "../../../base/assert.ts";
import { compareKeys } from "../../../base/key.ts";
import type {
  Call,
  Expression,
  Reference,
  SelectStatement,
  Source,
} from "../../../influxql/ast.ts";
import { isMathFunction } from "../../../influxql/functions/math.ts";
import { printExpression } from "../../../influxql/print-expression.ts";
import type { SelectContext } from "../../../influxql/result.ts";
import type { MeasurementInfo } from "../../../influxql/select-data-source.ts";
import type { CompiledSelect } from "../../../influxql/select/compile/compile.ts";
import { compileSelect } from "../../../influxql/select/compile/compile.ts";
import { EventLoopPacer } from "../../../influxql/select/plan/pacer.ts";
import type { PausableWork } from "../../../influxql/select/plan/pacer.ts";
import type { SelectPlan } from "../../../influxql/select/plan/plan.ts";
import { planSelect } from "../../../influxql/select/plan/plan.ts";
import { prepareSelect } from "../../../influxql/select/run/prepare-select.ts";
import { findCandidateSeriesPausable } from "../../../influxql/select/plan/series-finder.ts";
import { childExpressions } from "../../../influxql/walk.ts";
import {
  HOUR_NS_BIGINT,
  POINT_TIME_NS_MAX,
  POINT_TIME_NS_MIN,
} from "../../../models/series/catalog/series-time.ts";
import { splitIds } from "../../../models/series/index/series-ids.ts";
import { callOwningShards } from "../points/point-views.ts";
import type { ShardPointSnapshots } from "../points/point-views.ts";

export interface ExplainContext {
  readonly select: SelectContext;
  readonly views: ShardPointSnapshots;
  /** Returns the length of a policy's storage windows in hours. */
  readonly windowHours: (policyId: number) => number;
}

/**
 * Returns the lines of the output. Throws the same compile and planning errors as the query itself.
 */
export async function explainSelect(
  select: SelectStatement,
  context: ExplainContext,
): Promise<string[]> {
  const compiled = compileSelect(select, context.select.now);
  const pacer = new EventLoopPacer(context.select);
  const settings = { context: context.select, pacer, countPoints: () => {} };
  const { plan } = await pacer.run(prepareSelect(compiled, settings, []));
  const isKnown = plan.types.slice(1).some((type) => type !== "unknown");
  if (compiled.isRaw && !isKnown) return [""];
  const sections: string[] = [];
  for (const part of await pacer.run(sectionsOf(compiled, context))) {
    if (sections.length > 0) sections.push("");
    sections.push(...(await sectionLines(part, { ...context, pacer })));
  }
  return sections;
}

interface PacedContext extends ExplainContext {
  readonly pacer: EventLoopPacer;
}

/** One section of the output: a function's argument, or the raw columns, of one source. */
interface Section {
  readonly plan: SelectPlan;
  readonly call: Call | undefined;
}

function* sectionsOf(compiled: CompiledSelect, context: ExplainContext): PausableWork<Section[]> {
  const plans = yield* plansOfAll(compiled, compiled.statement.sources, context);
  const sections: Section[] = [];
  const most = Math.max(...plans.map(({ calls }) => calls.length), 0);
  for (let at = 0; at < Math.max(most, 1); at++) {
    for (const plan of plans) {
      const isOver = plan.calls.length === 0 ? at > 0 : at >= plan.calls.length;
      if (!isOver) sections.push({ plan, call: plan.calls[at] });
    }
  }
  return sections;
}

function* plansOfAll(
  compiled: CompiledSelect,
  sources: readonly Source[],
  context: ExplainContext,
): PausableWork<SelectPlan[]> {
  const plans: SelectPlan[] = [];
  for (const source of sources) plans.push(...(yield* plansOf(compiled, source, context)));
  return plans;
}

/**
 * Returns the plans of all measurements that a source reads, including those in subqueries and
 * joins.
 */
function* plansOf(
  compiled: CompiledSelect,
  source: Source,
  context: ExplainContext,
): PausableWork<SelectPlan[]> {
  switch (source.kind) {
    case "subquery": {
      const { statement } = source;
      const inner =
        compiled.subqueries.get(statement) ??
        compileSelect(statement, context.select.now, compiled);
      return yield* plansOfAll(inner, inner.statement.sources, context);
    }
    case "measurement": {
      const statement = { ...compiled.statement, sources: [source] };
      const settings = { context: context.select, outerDimensions: [], makeRowSource: noRows };
      return [yield* planSelect({ ...compiled, statement }, settings)];
    }
    default: {
      // Plan each side of a join as SELECT * without WHERE, because a join reads its sides
      // completely and filters afterwards.
      const fields = [{ expression: { kind: "wildcard", type: undefined }, alias: "" }] as const;
      const side = { ...compiled, fields, condition: undefined };
      return yield* plansOfAll(side, source.sources, context);
    }
  }
}

function noRows(): never {
  throw new TypeError("A measurement is read without rows of others");
}

async function sectionLines({ plan, call }: Section, context: PacedContext): Promise<string[]> {
  const { compiled, inputs } = plan;
  const read = call === undefined ? undefined : readBy(call);
  const columns = new Map<string, Reference>();
  for (const each of plan.fields.flatMap(({ expression }) => columnsIn(expression))) {
    columns.set(printExpression(typed(each, plan)), each);
  }
  const names = [...columns.keys()].toSorted(compareKeys);
  const references = [
    ...(read === undefined ? [] : referencesIn(read)),
    ...columns.values(),
    ...(compiled.condition === undefined ? [] : referencesIn(compiled.condition)),
  ];
  const cost = newCost();
  for (const input of inputs) {
    const { info } = must(input.kind === "measurement" ? input : undefined);
    if (context.pacer.isDue()) await context.pacer.pause();
    await addCost(cost, { info, references, compiled }, context);
  }
  const shown = cost.shards > 0 && read !== undefined ? typed(read, plan) : read;
  return [
    `EXPRESSION: ${shown === undefined ? "<nil>" : printExpression(shown)}`,
    ...(names.length === 0 ? [] : [`AUXILIARY FIELDS: ${names.join(", ")}`]),
    `NUMBER OF SHARDS: ${cost.shards}`,
    `NUMBER OF SERIES: ${cost.series}`,
    `CACHED VALUES: ${cost.cachedValues}`,
    `NUMBER OF FILES: ${cost.files}`,
    `NUMBER OF BLOCKS: ${cost.blocks}`,
    `SIZE OF BLOCKS: ${cost.bytes}`,
  ];
}

type Cost = ReturnType<typeof newCost>;

function newCost() {
  return { shards: 0, series: 0, cachedValues: 0, files: 0, blocks: 0, bytes: 0 };
}

async function addCost(
  cost: Cost,
  part: {
    readonly info: MeasurementInfo;
    readonly references: readonly Reference[];
    readonly compiled: CompiledSelect;
  },
  { views, select, windowHours, pacer }: PacedContext,
): Promise<void> {
  const { info, references, compiled } = part;
  const { policyId, measurementId } = info;
  const { from = POINT_TIME_NS_MIN, to = POINT_TIME_NS_MAX } = compiled.range;
  const hours = BigInt(windowHours(policyId));
  const asking = views.shards.map((shard) => views.ask(shard, "windowStarts", policyId));
  const starts = [...new Set((await Promise.all(asking)).flat())].filter((startHour) => {
    const start = BigInt(startHour);
    return start * HOUR_NS_BIGINT <= to && (start + hours) * HOUR_NS_BIGINT > from;
  });
  if (starts.length === 0) return;
  cost.shards += starts.length;
  const touched = new Set(starts);
  const fieldIds = references.flatMap(({ name }) => {
    const field = info.fields.find((each) => each.name === name);
    return field === undefined ? [] : (field.forms ?? [field]).map(({ id }) => id);
  });
  const isField = (name: string): boolean => info.fields.some((field) => field.name === name);
  const finding = findCandidateSeriesPausable(compiled.condition, {
    data: select.data,
    info,
    isField,
  });
  const read = { policyId, measurementId, fieldIds, startHours: touched, from, to };
  let files = 0;
  for (const ids of splitIds(await pacer.run(finding))) {
    const costs = await callOwningShards(views, ids, (shard, seriesIds) => {
      return views.ask(shard, "cost", { ...read, seriesIds });
    });
    for (const each of costs) {
      for (const name of summed) cost[name] += each[name];
      files = Math.max(files, each.files);
    }
  }
  cost.files += files;
}

const summed = ["series", "cachedValues", "blocks", "bytes"] as const;

/** The functions that InfluxDB 1.x pushes down to its storage engine. */
const computedAtSource: ReadonlySet<string> = new Set([
  "count",
  "first",
  "last",
  "max",
  "mean",
  "min",
  "sum",
]);

/**
 * Returns the expression that is read for a call: the call itself if it is pushed down, otherwise
 * its argument.
 */
function readBy(call: Call): Expression {
  const [first] = call.args;
  if (first?.kind === "call") return readBy(first);
  return first === undefined || computedAtSource.has(call.name) ? call : first;
}

/** Returns the columns that an expression uses outside of aggregate and selector calls. */
function columnsIn(expression: Expression): readonly Reference[] {
  if (expression.kind === "call" && !isMathFunction(expression.name)) return [];
  if (expression.kind === "reference") return expression.name === "time" ? [] : [expression];
  return childExpressions(expression).flatMap(columnsIn);
}

function referencesIn(expression: Expression): readonly Reference[] {
  if (expression.kind === "reference") return [expression];
  return childExpressions(expression).flatMap(referencesIn);
}

/** Annotates each field and tag in an expression with its type. */
function typed(expression: Expression, plan: SelectPlan): Expression {
  if (expression.kind === "call") {
    return { ...expression, args: expression.args.map((each) => typed(each, plan)) };
  }
  if (expression.kind !== "reference" || expression.cast !== undefined) return expression;
  const type = plan.typeOfReference(expression);
  return type === "unknown" || type === "time" ? expression : { ...expression, cast: type };
}
