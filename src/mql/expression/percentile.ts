/** Parses the argument of $median and $percentile, and implements their accumulator. */
import { toDouble } from "../../bson/arithmetic.ts";
import { toBsonDouble, isArray, isDocument, isNumeric, typeNameOfValue } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import { formatValueForError } from "../format-value-for-error.ts";
import { OrderStatisticList } from "./order-statistic-list.ts";
import type { ExpressionScope, ValueOrMissing } from "./scope.ts";
import type { ValueAccumulator } from "./value-accumulators.ts";

export interface PercentileSpec {
  readonly input: BsonValue;
  /** The requested percentiles, each from 0 to 1. */
  readonly wanted: readonly number[];
  /** Whether the result is a single number, as for $median, instead of an array. */
  readonly isMedian: boolean;
  /** Whether the result is interpolated between the two nearest numbers. */
  readonly isContinuous: boolean;
}

const methods = ["approximate", "discrete", "continuous"];

export function parsePercentileSpec(
  name: string,
  argument: BsonValue,
  scope: ExpressionScope,
): PercentileSpec {
  if (!isDocument(argument)) {
    const text = `specification must be an object; found ${name}`;
    throw mqlError(7436100, `${text}: ${formatValueForError(argument)}`);
  }
  const isMedian = name === "$median";
  const names = isMedian ? ["input", "method"] : ["input", "p", "method"];
  for (const each of argument.keys()) {
    if (names.includes(each)) continue;
    throw mqlError(40415, `BSON field '${name}.${each}' is an unknown field.`);
  }
  const [input, method] = ["input", "method"].map((each) => required(argument, name, each));
  if (typeof method !== "string" || !methods.includes(method)) {
    const text = "Currently only 'approximate', 'discrete' and 'continuous' can be used as";
    throw mqlError("BadValue", `${text} percentile 'method'.`);
  }
  return {
    input: input as BsonValue,
    wanted: isMedian ? [0.5] : wantedOf(required(argument, name, "p"), scope),
    isMedian,
    isContinuous: method === "continuous",
  };
}

function required(argument: BsonDocument, name: string, field: string): BsonValue {
  const value = argument.get(field);
  if (value !== undefined) return value;
  throw mqlError(40414, `BSON field '${name}.${field}' is missing but a required field`);
}

function wantedOf(value: BsonValue, scope: ExpressionScope): readonly number[] {
  const expression = scope.compile(value);
  const list = expression.isConstant ? expression.evaluate(new Map()) : undefined;
  if (!isArray(list) || list.length === 0) {
    const text = "The $percentile 'p' field must be an array of constant values";
    throw mqlError(7750300, `${text}, but found value: ${formatValueForError(value)}.`);
  }
  return list.map((each) => {
    const wanted = isNumeric(each) ? toDouble(each) : Number.NaN;
    if (wanted >= 0 && wanted <= 1) return wanted;
    const text = "The $percentile 'p' field must be an array of numbers from [0.0, 1.0]";
    throw mqlError(
      7750303,
      `${text}, but found: ${formatValueForError(each)} (${typeNameOfValue(each)})`,
    );
  });
}

/** Keeps all numbers, so that results are exact. NaN and non-numeric values are ignored. */
export class PercentileAccumulator implements ValueAccumulator {
  readonly #rule: PercentileSpec;
  readonly #numbers = new OrderStatisticList();

  constructor(rule: PercentileSpec) {
    this.#rule = rule;
  }

  get heldBytes(): number {
    return this.#numbers.count * 8;
  }

  add(value: ValueOrMissing): void {
    const number = isNumeric(value) ? toDouble(value) : Number.NaN;
    if (!Number.isNaN(number)) this.#numbers.add(number);
  }

  result(): ValueOrMissing {
    const { wanted, isMedian } = this.#rule;
    const results = wanted.map((each) => this.#at(each));
    return isMedian ? results[0] : results;
  }

  #at(wanted: number): BsonValue {
    const numbers = this.#numbers;
    const { count } = numbers;
    if (count === 0) return null;
    if (!this.#rule.isContinuous) {
      return toBsonDouble(numbers.at(Math.max(0, Math.ceil(count * wanted) - 1)));
    }
    const fractionalRank = wanted * (count - 1);
    const below = numbers.at(Math.floor(fractionalRank));
    const above = numbers.at(Math.ceil(fractionalRank));
    return toBsonDouble(below === above ? below : below + (above - below) * (fractionalRank % 1));
  }
}
