/** The table of all expression operators, by name. */
import type { OperatorCompiler } from "../operator.ts";
import { accumulatorOperators } from "./accumulator-operators.ts";
import { arithmeticOperators } from "./arithmetic-operators.ts";
import { arrayOperators } from "./array-operators.ts";
import { bitOperators } from "./bit-operators.ts";
import { conditionOperators } from "./condition-operators.ts";
import { dateOperators } from "./date-operators.ts";
import { datePartOperators } from "./date-part-operators.ts";
import { dateTextOperators } from "./date-text-operators.ts";
import { mathOperators } from "./math-operators.ts";
import { loopOperators } from "./loop-operators.ts";
import { objectOperators } from "./object-operators.ts";
import { arrayOrderingOperators } from "./order-operators.ts";
import { randMetaAndScriptOperators } from "./other-operators.ts";
import { regexOperators } from "./regex-operators.ts";
import { setOperators } from "./set-operators.ts";
import { stringOperators } from "./string-operators.ts";
import { typeOperators } from "./type-operators.ts";

export const expressionOperators: ReadonlyMap<string, OperatorCompiler> = new Map(
  [
    accumulatorOperators,
    arithmeticOperators,
    arrayOperators,
    bitOperators,
    conditionOperators,
    dateOperators,
    datePartOperators,
    dateTextOperators,
    mathOperators,
    loopOperators,
    objectOperators,
    arrayOrderingOperators,
    randMetaAndScriptOperators,
    regexOperators,
    setOperators,
    stringOperators,
    typeOperators,
  ].flatMap((family) => Object.entries(family)),
);

/**
 * The fixed CPU cost, in `cpuWorkMeter` units, of operators that take microseconds regardless of
 * their operands.
 */
export const cpuCostByOperator: ReadonlyMap<string, number> = new Map([
  ...[dateOperators, datePartOperators, dateTextOperators, regexOperators, typeOperators]
    .flatMap((family) => Object.keys(family))
    .map((name) => [name, 100] as const),
  ...["$round", "$trunc", "$trim", "$ltrim", "$rtrim", "$median", "$percentile"].map((name) => {
    return [name, 20] as const;
  }),
]);
