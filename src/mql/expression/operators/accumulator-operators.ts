/**
 * Implements accumulators as expression operators. They combine all operands, or the elements of a
 * single array operand.
 */
import { must } from "../../../base/assert.ts";
import { countCpuWork } from "../../../base/work-meter.ts";
import { isArray } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { interruptibleLoop, finishInterruptibly, shouldYieldToEventLoop } from "../../pauses.ts";
import type { Pausable } from "../../steps.ts";
import type { Expression } from "../expression.ts";
import { compositeExpression, defineVariadicOperator } from "../operator.ts";
import type { OperatorCall, Operator, OperatorTable } from "../operator.ts";
import { PercentileAccumulator, parsePercentileSpec } from "../percentile.ts";
import type { MaybeValue } from "../scope.ts";
import { addNowOrInSteps, valueAccumulators } from "../value-accumulators.ts";
import type { ValueAccumulator } from "../value-accumulators.ts";

export const accumulatorOperators: OperatorTable = {
  $sum: accumulating("$sum"),
  $avg: accumulating("$avg"),
  $min: accumulating("$min"),
  $max: accumulating("$max"),
  $stdDevPop: accumulating("$stdDevPop"),
  $stdDevSamp: accumulating("$stdDevSamp"),
  $median: compilePercentile,
  $percentile: compilePercentile,
};

function accumulating(name: string): Operator {
  return defineVariadicOperator((values, { scope }) => {
    const accumulator = must(valueAccumulators.get(name))(scope.query.collation);
    const [only] = values;
    const elements: readonly MaybeValue[] = values.length === 1 && isArray(only) ? only : values;
    scope.work.countCopies(elements.length);
    return accumulated(accumulator, elements);
  });
}

function compilePercentile(argument: BsonValue, { name, scope }: OperatorCall): Expression {
  const rule = parsePercentileSpec(name, argument, scope);
  const input = scope.compile(rule.input);
  return compositeExpression([input], (document, variables) => {
    const value = input.evaluate(document, variables);
    const elements = isArray(value) ? value : [value];
    scope.work.count(elements.length);
    return accumulated(new PercentileAccumulator(rule), elements);
  });
}

/** Lists up to this length are accumulated in a plain loop that cannot yield to the event loop. */
const SHORT_LENGTH = 64;

function accumulated(accumulator: ValueAccumulator, elements: readonly MaybeValue[]): MaybeValue {
  if (accumulator.addInSteps !== undefined && elements.some((each) => typeof each !== "number")) {
    return finishInterruptibly(accumulatedInSteps(accumulator, elements));
  }
  if (elements.length > SHORT_LENGTH) {
    const add = (at: number): void => accumulator.add(elements[at]);
    return interruptibleLoop(elements.length, add, () => accumulator.result());
  }
  countCpuWork(elements.length);
  for (const element of elements) accumulator.add(element);
  return accumulator.result();
}

function* accumulatedInSteps(
  accumulator: ValueAccumulator,
  all: readonly MaybeValue[],
): Pausable<MaybeValue> {
  for (const element of all) {
    const steps = addNowOrInSteps(accumulator, element);
    if (steps !== undefined) yield* steps;
    if (shouldYieldToEventLoop()) yield undefined;
  }
  return accumulator.result();
}
