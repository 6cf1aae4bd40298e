/**
 * Implements accumulators as expression operators. They combine all operands, or the elements of a
 * single array operand.
 */
import { must } from "../../../base/assert.ts";
import { countCpuWork } from "../../../base/work-meter.ts";
import { isArray } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import {
  interruptibleLoop,
  finishOperatorInterruptibly,
  shouldYieldToEventLoop,
} from "../../pauses.ts";
import type { Pausable } from "../../steps.ts";
import type { Expression } from "../expression.ts";
import { createCompositeExpression, defineVariadicOperator } from "../operator.ts";
import type { OperatorCallContext, OperatorCompiler, OperatorTable } from "../operator.ts";
import { PercentileAccumulator, parsePercentileSpec } from "../percentile.ts";
import type { ValueOrMissing } from "../scope.ts";
import { accumulatePausablyIfLarge, accumulatorFactories } from "../value-accumulators.ts";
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

function accumulating(name: string): OperatorCompiler {
  return defineVariadicOperator((values, { scope }) => {
    const accumulator = must(accumulatorFactories.get(name))(scope.query.collation);
    const [only] = values;
    const elements: readonly ValueOrMissing[] =
      values.length === 1 && isArray(only) ? only : values;
    scope.work.countCopies(elements.length);
    return accumulated(accumulator, elements);
  });
}

function compilePercentile(argument: BsonValue, { name, scope }: OperatorCallContext): Expression {
  const rule = parsePercentileSpec(name, argument, scope);
  const input = scope.compile(rule.input);
  return createCompositeExpression([input], (document, variables) => {
    const value = input.evaluate(document, variables);
    const elements = isArray(value) ? value : [value];
    scope.work.count(elements.length);
    return accumulated(new PercentileAccumulator(rule), elements);
  });
}

/** Lists up to this length are accumulated in a plain loop that cannot yield to the event loop. */
const SHORT_LENGTH = 64;

function accumulated(
  accumulator: ValueAccumulator,
  elements: readonly ValueOrMissing[],
): ValueOrMissing {
  if (accumulator.addInSteps !== undefined && elements.some((each) => typeof each !== "number")) {
    return finishOperatorInterruptibly(accumulatedInSteps(accumulator, elements));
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
  all: readonly ValueOrMissing[],
): Pausable<ValueOrMissing> {
  for (const element of all) {
    const steps = accumulatePausablyIfLarge(accumulator, element);
    if (steps !== undefined) yield* steps;
    if (shouldYieldToEventLoop()) yield undefined;
  }
  return accumulator.result();
}
