/** Implements the window functions $derivative, $integral, $covariancePop and $covarianceSamp. */
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../../base/calendar.ts";
import { countCpuWork } from "../../base/work-meter.ts";
import { add, divide, multiply, subtract, toDouble } from "../../bson/arithmetic.ts";
import type { BsonNumber } from "../../bson/arithmetic.ts";
import { BsonDate, toBsonDouble, isArray, isNumeric, typeNameOfValue } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import { shouldYieldToEventLoop } from "../pauses.ts";
import type { QueryContext } from "../query-context.ts";
import type { PausableIterable } from "../steps.ts";
import { compileExpression } from "./compile-expression.ts";
import type { Expression } from "./expression.ts";
import { isNullish } from "./scope.ts";
import type { ValueOrMissing } from "./scope.ts";
import type {
  WindowPartitionInputs,
  WindowFunction,
  WindowFunctionCallSite,
} from "./window-function.ts";
import { parseWindowParameters } from "./window-parameters.ts";

/**
 * The time units allowed for the sort field, in milliseconds. Longer units have no fixed length.
 */
const unitLengths: Readonly<Record<string, number>> = {
  week: 7 * DAY_MS,
  day: DAY_MS,
  hour: HOUR_MS,
  minute: MINUTE_MS,
  second: SECOND_MS,
  millisecond: 1,
};

interface Slope {
  readonly input: Expression;
  /** The length of the time unit in milliseconds, or undefined if the sort field is numeric. */
  readonly unit: number | undefined;
}

function slopeOf(argument: BsonValue, context: QueryContext, name: string): Slope {
  const given = parseWindowParameters(name, argument, ["input", "unit"]);
  const input = given.get("input");
  const unit = given.get("unit");
  if (input === undefined)
    throw mqlError("FailedToParse", `${name} requires an 'input' expression`);
  if (unit === undefined) return { input: compileExpression(input, context), unit };
  if (typeof unit !== "string") {
    throw mqlError(
      "FailedToParse",
      `${name} requires 'unit' to be a string, found ${typeNameOfValue(unit)}`,
    );
  }
  if (!["year", "quarter", "month", ...Object.keys(unitLengths)].includes(unit)) {
    throw mqlError("FailedToParse", `unknown time unit value: ${unit}`);
  }
  const length = unitLengths[unit];
  if (length === undefined) throw mqlError(5490710, "unit must be 'week' or smaller");
  return { input: compileExpression(input, context), unit: length };
}

function checkOneField(name: string, { sortFields }: WindowFunctionCallSite): void {
  if (sortFields === 1) return;
  throw mqlError("FailedToParse", `${name} requires a sortBy of one field`);
}

export function compileDerivative(
  argument: BsonValue,
  context: QueryContext,
  name: string,
): WindowFunction {
  const { input, unit } = slopeOf(argument, context, name);
  return {
    inputs: [input],
    checkUse(use) {
      if (!use.hasWindow) {
        throw mqlError("FailedToParse", "$derivative requires explicit window bounds");
      }
      checkOneField(name, use);
    },
    *evaluate({ count, sortValues, inputAt, windowOf }) {
      const slopeAt = (index: number): BsonValue => {
        const [start, end] = windowOf(index);
        if (end - start < 2) return null;
        const [x0, x1] = [start, end - 1].map((at) => {
          return positionOf(sortValues[at], { name, unit, codes: [5624900, 5624901] });
        }) as [BsonNumber, BsonNumber];
        const rise = riseOf(inputAt(start), inputAt(end - 1));
        const run = subtract(x1, x0);
        if (rise === null || toDouble(run) === 0) return null;
        return divide(unit === undefined ? rise : multiply(rise, unit), run);
      };
      for (let index = 0; index < count; index++) yield slopeAt(index);
    },
  };
}

function riseOf(from: ValueOrMissing, to: ValueOrMissing): BsonNumber | null {
  if (isNullish(from) || isNullish(to)) return null;
  if (isNumeric(from) && isNumeric(to)) return subtract(to, from);
  throw mqlError(
    "TypeMismatch",
    `can't $subtract ${typeNameOfValue(from)} from ${typeNameOfValue(to)}`,
  );
}

interface PositionRule {
  readonly name: string;
  readonly unit: number | undefined;
  /**
   * The error codes for a non-date value when there is a unit, and for a non-numeric value when
   * there is none.
   */
  readonly codes: readonly [number, number];
}

function positionOf(value: ValueOrMissing, { name, unit, codes }: PositionRule): BsonNumber {
  if (unit !== undefined) {
    if (value instanceof BsonDate) return BigInt(value.ms);
    const text = `${name} with 'unit' expects the sortBy field to be a Date, but found`;
    throw mqlError(codes[0], `${text} ${typeNameOfValue(value)}`);
  }
  if (isNumeric(value)) return value;
  const text = `${name} without 'unit' expects the sortBy field to be numeric, but found`;
  throw mqlError(codes[1], `${text} ${typeNameOfValue(value)}`);
}

/**
 * The running state of a sliding window. Documents are added at its end and removed at its start.
 */
interface SlidingState {
  add(index: number): void;
  remove(index: number): void;
  clear(): void;
}

/**
 * Windows up to this size are recomputed from scratch, because repeated adding and removing
 * accumulates rounding errors.
 */
const RECOMPUTE_MAX = 64;
const ENTRY_WORK = 8;

/** Slides the window over a partition and yields the result for each document. */
function* slide(
  partition: WindowPartitionInputs,
  content: SlidingState,
  result: () => BsonValue,
): PausableIterable<BsonValue> {
  let start = 0;
  let end = 0;
  for (let index = 0; index < partition.count; index++) {
    const [first, last] = partition.windowOf(index);
    const isAnew = first !== start && last - first <= RECOMPUTE_MAX;
    if (isAnew || first < start || last < end || first >= end) {
      content.clear();
      start = end = first;
    }
    while (end < last || start < first) {
      if (end < last) content.add(end++);
      else content.remove(start++);
      countCpuWork(ENTRY_WORK);
      if (shouldYieldToEventLoop()) yield undefined;
    }
    yield result();
  }
}

interface Point {
  readonly x: BsonNumber;
  readonly y: BsonNumber;
}

/** Returns the area of the trapezoid between two points and the x axis. */
function areaBetween(a: Point, b: Point): BsonNumber {
  return divide(multiply(add(a.y, b.y), subtract(b.x, a.x)), 2);
}

export function compileIntegral(
  argument: BsonValue,
  context: QueryContext,
  name: string,
): WindowFunction {
  const { input, unit } = slopeOf(argument, context, name);
  return {
    inputs: [input],
    checkUse: (use) => checkOneField(name, use),
    evaluate(partition) {
      const area = new SlidingIntegral((index) => {
        const x = positionOf(partition.sortValues[index], {
          name,
          unit,
          codes: [5423901, 5423902],
        });
        const y = partition.inputAt(index);
        return isNumeric(y) ? { x, y } : undefined;
      });
      return slide(partition, area, () => {
        const { total } = area;
        const isScaled = total !== null && unit !== undefined && unit > 1;
        return isScaled ? divide(total, unit) : total;
      });
    },
  };
}

class SlidingIntegral implements SlidingState {
  readonly #pointAt: (index: number) => Point | undefined;
  /** Indexes of the points that were added; those from #first on are in the window. */
  #held: number[] = [];
  #first = 0;
  #sum: BsonNumber = 0;

  constructor(pointAt: (index: number) => Point | undefined) {
    this.#pointAt = pointAt;
  }

  /** The area under the points in the window, or null if there are no points. */
  get total(): BsonNumber | null {
    return this.#held.length === this.#first ? null : this.#sum;
  }

  add(index: number): void {
    const point = this.#pointAt(index);
    if (point === undefined) return;
    const last = this.#held.length > this.#first ? this.#heldAt(-1) : undefined;
    if (last !== undefined) this.#sum = add(this.#sum, areaBetween(last, point));
    this.#held.push(index);
  }

  remove(index: number): void {
    const point = this.#pointAt(index);
    if (point === undefined) return;
    const next = this.#heldAt(++this.#first);
    this.#sum = next === undefined ? 0 : subtract(this.#sum, areaBetween(point, next));
  }

  #heldAt(heldIndex: number): Point | undefined {
    const index = this.#held.at(heldIndex);
    return index === undefined ? undefined : this.#pointAt(index);
  }

  clear(): void {
    this.#held = [];
    this.#first = 0;
    this.#sum = 0;
  }
}

/**
 * Returns the compiler of a covariance function. `missing` is Bessel's correction: 1 for a sample,
 * and 0 for a population.
 */
export function createCovarianceCompiler(missing: 0 | 1) {
  return (argument: BsonValue, context: QueryContext, name: string): WindowFunction => {
    if (!isArray(argument) || argument.length !== 2) {
      throw mqlError("FailedToParse", `${name} takes an array of two expressions`);
    }
    const inputs = argument.map((each) => compileExpression(each, context));
    return {
      inputs,
      checkUse: () => undefined,
      evaluate(partition) {
        const content = new Covariance((index) => {
          const x = partition.inputAt(index, 0);
          const y = partition.inputAt(index, 1);
          return isNumeric(x) && isNumeric(y) ? [toDouble(x), toDouble(y)] : undefined;
        });
        return slide(partition, content, () => content.result(missing));
      },
    };
  };
}

type Pair = readonly [x: number, y: number] | undefined;

class Covariance implements SlidingState {
  readonly #pairAt: (index: number) => Pair;
  #count = 0;
  #meanX = 0;
  #meanY = 0;
  #sum = 0;

  constructor(pairAt: (index: number) => Pair) {
    this.#pairAt = pairAt;
  }

  add(index: number): void {
    const pair = this.#pairAt(index);
    if (pair === undefined) return;
    const [x, y] = pair;
    this.#count++;
    const delta = x - this.#meanX;
    this.#meanX += delta / this.#count;
    this.#meanY += (y - this.#meanY) / this.#count;
    this.#sum += delta * (y - this.#meanY);
  }

  remove(index: number): void {
    const pair = this.#pairAt(index);
    if (pair === undefined) return;
    if (this.#count === 1) {
      this.clear();
      return;
    }
    const [x, y] = pair;
    const delta = y - this.#meanY;
    this.#count--;
    this.#meanX -= (x - this.#meanX) / this.#count;
    this.#meanY -= delta / this.#count;
    this.#sum -= delta * (x - this.#meanX);
  }

  clear(): void {
    this.#count = this.#meanX = this.#meanY = this.#sum = 0;
  }

  result(missing: 0 | 1): BsonValue {
    const count = this.#count - missing;
    return count <= 0 ? null : toBsonDouble(this.#sum / count);
  }
}
