/** The functions that map each value to a new one: mathematics, limits and dates in UTC. */
import {
  dayOfYear,
  daysInMonth,
  epochDaysToDate,
  modulo,
  weekdayOfEpochDays,
} from "../../base/calendar.ts";
import type { Call } from "../ast.ts";
import type { ValueFunctionName } from "../syntax/signatures.ts";
import { droppingName } from "./fragments.ts";
import type { Scope, Sink } from "./scope.ts";

/** Receives the value and the scalar arguments. It returns undefined to remove the sample. */
type ValueFunction = (value: number, first: number, second: number) => number | undefined;

/** Defines a function of the whole units since 1970. The input is in Unix seconds. */
function ofUnits(unitSeconds: number, compute: (units: number) => number): ValueFunction {
  return (seconds) => {
    const whole = Math.trunc(seconds);
    return Number.isSafeInteger(whole) ? compute(Math.floor(whole / unitSeconds)) : NaN;
  };
}

function ofDays(compute: (days: number) => number): ValueFunction {
  return ofUnits(86_400, compute);
}

const valueFunctions: Readonly<Record<ValueFunctionName, ValueFunction>> = {
  abs: Math.abs,
  acos: Math.acos,
  acosh: Math.acosh,
  asin: Math.asin,
  asinh: Math.asinh,
  atan: Math.atan,
  atanh: Math.atanh,
  ceil: Math.ceil,
  cos: Math.cos,
  cosh: Math.cosh,
  deg: (value) => (value * 180) / Math.PI,
  exp: Math.exp,
  floor: Math.floor,
  ln: Math.log,
  log10: Math.log10,
  log2: Math.log2,
  rad: (value) => (value * Math.PI) / 180,
  sgn: Math.sign,
  sin: Math.sin,
  sinh: Math.sinh,
  sqrt: Math.sqrt,
  tan: Math.tan,
  tanh: Math.tanh,
  clamp: (value, min, max) => (max < min ? undefined : Math.max(min, Math.min(max, value))),
  clamp_max: (value, max) => Math.min(value, max),
  clamp_min: (value, min) => Math.max(value, min),
  // Dividing by the inverse gives 0.3 where multiplying by 0.1 gives 0.30000000000000004.
  round: (value, unit) => Math.floor(value * (1 / unit) + 0.5) / (1 / unit),
  minute: ofUnits(60, (minutes) => modulo(minutes, 60)),
  hour: ofUnits(3600, (hours) => modulo(hours, 24)),
  day_of_month: ofDays((days) => epochDaysToDate(days).day),
  day_of_week: ofDays(weekdayOfEpochDays),
  day_of_year: ofDays(dayOfYear),
  days_in_month: ofDays((days) => {
    const { year, month } = epochDaysToDate(days);
    return daysInMonth(year, month);
  }),
  month: ofDays((days) => epochDaysToDate(days).month),
  year: ofDays((days) => epochDaysToDate(days).year),
};

export async function evaluateValueFunction(
  call: Call & { readonly name: ValueFunctionName },
  scope: Scope,
  sink: Sink,
): Promise<void> {
  const compute = valueFunctions[call.name];
  // An omitted operand of a date function is time(), and the omitted unit of round() is 1.
  const operand = call.args[0] ?? { ...call, name: "time" };
  const first = call.args[1] && (await scope.scalar(call.args[1]));
  const second = call.args[2] && (await scope.scalar(call.args[2]));
  const emit = droppingName(operand, scope, sink);
  await scope.stream(operand, async (series) => {
    const { values, present } = series;
    await scope.forSteps((from, to) => {
      for (let step = from; step < to; step++) {
        if (present[step] === 0) continue;
        const result = compute(values[step] as number, first?.[step] ?? 1, second?.[step] ?? 1);
        if (result === undefined) present[step] = 0;
        else values[step] = result;
      }
    });
    await emit(series);
  });
}
