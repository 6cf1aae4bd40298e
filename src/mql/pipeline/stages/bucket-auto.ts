/** $bucketAuto: groups by ranges of a value that have about the same number of documents. */
import { toDouble } from "../../../bson/arithmetic.ts";
import type { BsonNumber } from "../../../bson/arithmetic.ts";
import { compareValues } from "../../../bson/compare.ts";
import { isDocument, isInt32, isNumeric, typeName } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { compileExpression } from "../../expression/compile-expression.ts";
import type { Expression } from "../../expression/expression.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import { sortedInSteps } from "../../sorted-runs.ts";
import type { Steps } from "../../steps.ts";
import { granularityNamed } from "../granularity.ts";
import type { Granularity } from "../granularity.ts";
import { GroupFields } from "../group-fields.ts";
import { bytesOfDocument, bytesOfValue, holding } from "../held-bytes.ts";
import type { HeldBytes } from "../held-bytes.ts";
import type { Stage, StageContext } from "../stage.ts";
import { joinFields, TURN_DOCUMENTS, variablesOf } from "../stage.ts";
import { checkGroupBy, outputOf } from "./bucket.ts";

interface BucketRule {
  readonly groupBy: Expression;
  readonly count: number;
  readonly granularity: Granularity | undefined;
  readonly fields: GroupFields;
  readonly context: StageContext;
}

export function compileBucketAuto(argument: BsonValue, context: StageContext): Stage {
  const rule = ruleOf(argument, context);
  return {
    fields: joinFields([rule.groupBy.fields, rule.fields.reads]),
    isBound: true,
    run: (documents) => {
      return holding("$bucketAuto", context, (held) => bucketed(documents, rule, held));
    },
  };
}

function ruleOf(argument: BsonValue, context: StageContext): BucketRule {
  if (!isDocument(argument)) {
    const text = "The argument to $bucketAuto must be an object, but found type";
    throw mqlError(40240, `${text}: ${typeName(argument)}.`);
  }
  for (const name of argument.keys()) {
    if (!["groupBy", "buckets", "output", "granularity"].includes(name)) {
      throw mqlError(40245, `Unrecognized option to $bucketAuto: ${name}.`);
    }
  }
  const [groupBy, buckets] = [argument.get("groupBy"), argument.get("buckets")];
  if (groupBy !== undefined) checkGroupBy(groupBy, 40239, "$bucketAuto");
  const count = buckets === undefined ? undefined : countOf(buckets);
  if (groupBy === undefined || count === undefined) {
    throw mqlError(40246, "$bucketAuto requires 'groupBy' and 'buckets' to be specified.");
  }
  return {
    groupBy: compileExpression(groupBy, context),
    count,
    granularity: granularityOf(argument.get("granularity")),
    fields: new GroupFields(outputOf(argument.get("output"), 40244, "$bucketAuto"), context),
    context,
  };
}

function countOf(buckets: BsonValue): number {
  if (!isNumeric(buckets)) {
    const text = "The $bucketAuto 'buckets' field must be a numeric value, but found type";
    throw mqlError(40241, `${text}: ${typeName(buckets)}.`);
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

function granularityOf(name: BsonValue | undefined): Granularity | undefined {
  if (name === undefined) return undefined;
  if (typeof name !== "string") {
    const text = "The $bucketAuto 'granularity' field must be a string, but found type";
    throw mqlError(40261, `${text}: ${typeName(name)}.`);
  }
  const granularity = granularityNamed(name);
  if (granularity === undefined) throw mqlError(40257, `Unknown rounding granularity '${name}'`);
  return granularity;
}

interface Entry {
  readonly value: BsonValue;
  readonly document: MqlDocument;
}

function* bucketed(
  documents: Steps<MqlDocument>,
  rule: BucketRule,
  held: HeldBytes,
): Steps<MqlDocument> {
  const entries: Entry[] = [];
  for (const document of documents) {
    if (document === undefined) {
      yield undefined;
      continue;
    }
    const value = rule.groupBy.evaluate(document, variablesOf(rule.context)) ?? null;
    if (rule.granularity !== undefined) checkNumber(value);
    held.add(bytesOfDocument(document) + bytesOfValue(value));
    entries.push({ value, document });
    if (entries.length % TURN_DOCUMENTS === 0) yield undefined;
  }
  const compareText = rule.context.collation?.compareText;
  const byValue = (a: Entry, b: Entry) => compareValues(a.value, b.value, compareText);
  const sorted = yield* sortedInSteps(entries, byValue);
  yield undefined;
  yield* new Buckets(sorted, rule, held).all();
}

function checkNumber(value: BsonValue): void {
  const text = "$bucketAuto can specify a 'granularity' with numeric boundaries only, but found a";
  if (!isNumeric(value)) {
    throw mqlError(40258, `${text} value with type: ${typeName(value)}`);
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

class Buckets {
  readonly #entries: readonly Entry[];
  readonly #rule: BucketRule;
  readonly #held: HeldBytes;
  #next = 0;

  constructor(entries: readonly Entry[], rule: BucketRule, held: HeldBytes) {
    this.#entries = entries;
    this.#rule = rule;
    this.#held = held;
  }

  *all(): Steps<BsonDocument> {
    const { count, granularity } = this.#rule;
    const size = Math.max(1, Math.round(this.#entries.length / count));
    let upper: BsonValue | undefined;
    for (let at = 0; at < count && this.#next < this.#entries.length; at++) {
      const first = this.#valueAt(this.#next) as BsonValue;
      // With a granularity each bucket begins where the one before it ends.
      const lower =
        granularity === undefined ? first : (upper ?? granularity.down(first as BsonNumber));
      const from = this.#next;
      this.#next =
        at === count - 1 ? this.#entries.length : Math.min(from + size, this.#entries.length);
      upper = this.#upper();
      const result = new Map<string, BsonValue>();
      result.set(
        "_id",
        new Map([
          ["min", lower],
          ["max", upper],
        ]),
      );
      yield* this.#accumulate(from, result);
      yield result;
    }
  }

  #valueAt(at: number): BsonValue | undefined {
    return this.#entries[at]?.value;
  }

  /** Takes in what belongs to the bucket by its value, too, and returns where it ends. */
  #upper(): BsonValue {
    const last = this.#valueAt(this.#next - 1) as BsonValue;
    const { granularity, context } = this.#rule;
    const compareText = context.collation?.compareText;
    if (granularity === undefined) {
      while (this.#next < this.#entries.length) {
        if (compareValues(this.#valueAt(this.#next), last, compareText) !== 0) break;
        this.#next++;
      }
      return this.#valueAt(this.#next) ?? last;
    }
    const rounded = granularity.up(last as BsonNumber);
    while (this.#next < this.#entries.length) {
      if (compareValues(this.#valueAt(this.#next), rounded) >= 0) break;
      this.#next++;
    }
    // Zero cannot be rounded up: the bucket ends below the next value.
    const next = this.#valueAt(this.#next) as BsonNumber | undefined;
    return toDouble(rounded) === 0 && next !== undefined ? granularity.down(next) : rounded;
  }

  *#accumulate(from: number, result: Map<string, BsonValue>): Generator<undefined, void> {
    const { fields } = this.#rule;
    const slots = fields.slots();
    const values = fields.create();
    let bytes = 0;
    for (let at = from; at < this.#next; at++) {
      const { document } = this.#entries[at] as Entry;
      slots.look(document);
      const more = fields.add(values, document, slots);
      this.#held.add(more);
      bytes += more;
      if (at % TURN_DOCUMENTS === 0) yield undefined;
    }
    fields.results(values, result);
    this.#held.add(-bytes);
  }
}
