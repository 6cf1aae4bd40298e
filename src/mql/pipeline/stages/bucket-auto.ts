/**
 * Implements $bucketAuto, which groups documents into value ranges that hold about the same number
 * of documents.
 */
import { toDouble } from "../../../bson/arithmetic.ts";
import type { BsonNumber } from "../../../bson/arithmetic.ts";
import { compareValues } from "../../../bson/compare.ts";
import { isDocument, isInt32, isNumeric, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { compileExpression } from "../../expression/compile-expression.ts";
import type { Expression } from "../../expression/expression.ts";
import { decodeDocumentInSteps } from "../../large-values.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import { ExternalSort } from "../../spill/external-sort.ts";
import { valueKeyOrder } from "../../spill/key-order.ts";
import type { PausableIterable } from "../../steps.ts";
import { mapDocuments } from "../each-document.ts";
import { findGranularityRounder } from "../granularity.ts";
import type { GranularityRounder } from "../granularity.ts";
import { GroupAccumulatorFields } from "../group-accumulator-fields.ts";
import type { GroupAccumulators, AccumulatorInputs } from "../group-accumulator-fields.ts";
import { withMemoryTracker } from "../stage-memory.ts";
import type { StageMemoryTracker } from "../stage-memory.ts";
import type { Stage, StageContext } from "../stage.ts";
import { unionOfFields, variablesOf } from "../stage.ts";
import { checkGroupBy, parseBucketOutput } from "./bucket.ts";

interface BucketRule {
  readonly groupBy: Expression;
  readonly count: number;
  readonly granularity: GranularityRounder | undefined;
  readonly fields: GroupAccumulatorFields;
  readonly context: StageContext;
}

export function compileBucketAuto(argument: BsonValue, context: StageContext): Stage {
  const rule = ruleOf(argument, context);
  return {
    fields: unionOfFields([rule.groupBy.fields, rule.fields.reads]),
    isBound: true,
    run: (documents) => {
      return withMemoryTracker("$bucketAuto", context, (held) => bucketed(documents, rule, held));
    },
  };
}

function ruleOf(argument: BsonValue, context: StageContext): BucketRule {
  if (!isDocument(argument)) {
    const text = "The argument to $bucketAuto must be an object, but found type";
    throw mqlError(40240, `${text}: ${typeNameOfValue(argument)}.`);
  }
  for (const name of argument.keys()) {
    if (!["groupBy", "buckets", "output", "granularity"].includes(name)) {
      throw mqlError(40245, `Unrecognized option to $bucketAuto: ${name}.`);
    }
  }
  const groupBy = argument.get("groupBy");
  const buckets = argument.get("buckets");
  if (groupBy !== undefined) checkGroupBy(groupBy, 40239, "$bucketAuto");
  const count = buckets === undefined ? undefined : countOf(buckets);
  if (groupBy === undefined || count === undefined) {
    throw mqlError(40246, "$bucketAuto requires 'groupBy' and 'buckets' to be specified.");
  }
  return {
    groupBy: compileExpression(groupBy, context),
    count,
    granularity: granularityOf(argument.get("granularity")),
    fields: new GroupAccumulatorFields(
      parseBucketOutput(argument.get("output"), 40244, "$bucketAuto"),
      context,
    ),
    context,
  };
}

function countOf(buckets: BsonValue): number {
  if (!isNumeric(buckets)) {
    const text = "The $bucketAuto 'buckets' field must be a numeric value, but found type";
    throw mqlError(40241, `${text}: ${typeNameOfValue(buckets)}.`);
  }
  const count = toDouble(buckets) + 0;
  if (!isInt32(count)) {
    const text = "The $bucketAuto 'buckets' field must be representable as a 32-bit integer, but";
    throw mqlError(40242, `${text} found ${count}.`);
  }
  if (count > 0) return count;
  const text = "The $bucketAuto 'buckets' field must be greater than 0, but found";
  throw mqlError(40243, `${text}: ${count}.`);
}

function granularityOf(name: BsonValue | undefined): GranularityRounder | undefined {
  if (name === undefined) return undefined;
  if (typeof name !== "string") {
    const text = "The $bucketAuto 'granularity' field must be a string, but found type";
    throw mqlError(40261, `${text}: ${typeNameOfValue(name)}.`);
  }
  const granularity = findGranularityRounder(name);
  if (granularity === undefined) throw mqlError(40257, `Unknown rounding granularity '${name}'`);
  return granularity;
}

/** The value that a document is grouped by. */
type Key = readonly [BsonValue];

function* bucketed(
  documents: PausableIterable<MqlDocument>,
  rule: BucketRule,
  held: StageMemoryTracker,
): PausableIterable<MqlDocument> {
  const { groupBy, fields, context } = rule;
  const compareText = context.collation?.compareText;
  const order = valueKeyOrder<Key>((a, b) => compareValues(a[0], b[0], compareText));
  const sort = new ExternalSort("$bucketAuto", order, context.memory);
  const inputs: AccumulatorInputs = { slots: fields.slots(), values: undefined, into: [] };
  const read = (document: MqlDocument): BsonValue => {
    const value = groupBy.evaluate(document, variablesOf(context)) ?? null;
    if (rule.granularity !== undefined) checkNumber(value);
    inputs.slots.load(document);
    fields.readInputs(document, inputs);
    return value;
  };
  try {
    for (const value of mapDocuments(documents, read)) {
      if (value === undefined) yield undefined;
      else if (sort.add([value], GroupAccumulatorFields.pack(inputs.into))) yield* sort.flush();
    }
    yield* bucketsOf(sort, rule, held);
  } finally {
    sort.close();
  }
}

function checkNumber(value: BsonValue): void {
  const text = "$bucketAuto can specify a 'granularity' with numeric boundaries only, but found a";
  if (!isNumeric(value)) {
    throw mqlError(40258, `${text} value with type: ${typeNameOfValue(value)}`);
  }
  const number = toDouble(value);
  if (Number.isNaN(number)) throw mqlError(40259, `${text} NaN`);
  if (number >= 0) return;
  throw mqlError(
    40260,
    "$bucketAuto can specify a 'granularity' with non-negative numbers only, but found a " +
      "negative number",
  );
}

function* bucketsOf(
  sort: ExternalSort<Key>,
  rule: BucketRule,
  held: StageMemoryTracker,
): PausableIterable<BsonDocument> {
  const { count, fields } = rule;
  const size = Math.max(1, Math.round(sort.count / count));
  let bucket: Bucket | undefined;
  let made = 0;
  for (const entry of sort.sorted()) {
    if (entry === undefined) {
      yield undefined;
      continue;
    }
    const [value] = entry.key;
    if (bucket?.takes(value) !== true) {
      const upper = bucket?.upper(value);
      if (bucket !== undefined) yield bucket.result(value);
      held.add(-held.bytes);
      // With a granularity each bucket begins where the one before it ends.
      const { granularity } = rule;
      const lower = granularity && (upper ?? granularity.down(value as BsonNumber));
      const wanted = ++made === count ? Number.POSITIVE_INFINITY : size;
      bucket = new Bucket(rule, lower ?? value, wanted);
      bucket.takes(value);
    }
    const { values } = bucket;
    const inputs = fields.unpack(yield* decodeDocumentInSteps(entry.document));
    const isLarge = fields.hasLarge(values, inputs);
    held.add(isLarge ? yield* fields.addInSteps(values, inputs) : fields.add(values, inputs));
  }
  if (bucket !== undefined) yield bucket.result(undefined);
}

class Bucket {
  readonly values: GroupAccumulators;
  readonly #rule: BucketRule;
  readonly #lower: BsonValue;
  /**
   * The number of documents that the bucket still accepts regardless of their values, and the last
   * value accepted in that way.
   */
  #left: number;
  #last: BsonValue = null;
  #rounded: BsonNumber | undefined;

  constructor(rule: BucketRule, lower: BsonValue, size: number) {
    this.values = rule.fields.create();
    this.#rule = rule;
    this.#lower = lower;
    this.#left = size;
  }

  /**
   * Returns whether the next document belongs to this bucket, either because the bucket is not full
   * yet or because the value is within its range.
   */
  takes(value: BsonValue): boolean {
    if (this.#left > 0) {
      this.#left--;
      this.#last = value;
      return true;
    }
    const { granularity, context } = this.#rule;
    if (granularity === undefined) {
      return compareValues(value, this.#last, context.collation?.compareText) === 0;
    }
    return compareValues(value, (this.#rounded ??= granularity.up(this.#last as BsonNumber))) < 0;
  }

  /** Returns the bucket's upper boundary. `next` is the first value of the following bucket. */
  upper(next: BsonValue | undefined): BsonValue {
    const { granularity } = this.#rule;
    if (granularity === undefined) return next ?? this.#last;
    const rounded = granularity.up(this.#last as BsonNumber);
    // Zero cannot be rounded up: the bucket ends below the next value.
    const isZero = toDouble(rounded) === 0 && next !== undefined;
    return isZero ? granularity.down(next as BsonNumber) : rounded;
  }

  result(next: BsonValue | undefined): BsonDocument {
    const id = new Map<string, BsonValue>().set("min", this.#lower).set("max", this.upper(next));
    const result = new Map<string, BsonValue>().set("_id", id);
    this.#rule.fields.results(this.values, result);
    return result;
  }
}
