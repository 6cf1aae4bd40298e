/** Lua's math library. Random numbers come from POSIX's lrand48(), as in Redis. */
import { chargeSteps } from "../runtime/meter.ts";
import { powLikeC } from "../runtime/operators.ts";
import { libraryCallError, lazyPerRun, luaRunState } from "../runtime/state.ts";
import { noValues } from "../runtime/values.ts";
import type { NativeFunction, CallResults } from "../runtime/values.ts";
import { badArgumentError, int32Argument, numberArgument } from "./arguments.ts";
import type { Arguments, LibraryFunctions } from "./arguments.ts";

const RADIANS_PER_DEGREE = Math.PI / 180;
const RANDOM_MAX = 2 ** 31 - 1;
const generator = lazyPerRun(() => ({ bits: seeded(luaRunState.seed) }));

const sameAsInJavaScript = [
  ...(["abs", "ceil", "floor", "sqrt", "exp", "log", "log10"] as const),
  ...(["sin", "cos", "tan", "asin", "acos", "atan", "sinh", "cosh", "tanh"] as const),
];

export const mathFunctions: LibraryFunctions = {
  ...Object.fromEntries(sameAsInJavaScript.map((name) => [name, unary(Math[name])])),
  atan2: binary(Math.atan2),
  deg: unary((x) => x / RADIANS_PER_DEGREE),
  fmod: binary((x, y) => x % y),
  frexp: unary(frexp),
  ldexp: (args) => {
    const exponent = int32Argument(args, 1);
    return scale(numberArgument(args, 0), exponent);
  },
  max: extreme((x, best) => x > best),
  min: extreme((x, best) => x < best),
  mod: binary((x, y) => x % y),
  modf: unary((x) => [Math.trunc(x), Math.abs(x) === Infinity ? 1 / x : x % 1]),
  pow: binary(powLikeC),
  rad: unary((x) => x * RADIANS_PER_DEGREE),
  random,
  randomseed: (args) => {
    generator().bits = seeded(int32Argument(args, 0));
    return noValues;
  },
};

function unary(compute: (x: number) => CallResults): NativeFunction {
  return (args) => compute(numberArgument(args, 0));
}

/** Wraps a function of two numbers. The second argument is checked first, as in Redis. */
function binary(compute: (x: number, y: number) => number): NativeFunction {
  return (args) => {
    const y = numberArgument(args, 1);
    return compute(numberArgument(args, 0), y);
  };
}

function extreme(isBetter: (x: number, best: number) => boolean): NativeFunction {
  return (args) => {
    let best = numberArgument(args, 0);
    for (let at = 1; at < args.length; at++) {
      const x = numberArgument(args, at);
      if (isBetter(x, best)) best = x;
    }
    return best;
  };
}

/** Returns x · 2^exponent. It multiplies in three steps, because the power alone may overflow. */
function scale(x: number, exponent: number): number {
  const bounded = Math.max(-3_000, Math.min(exponent, 3_000));
  const third = Math.trunc(bounded / 3);
  return x * 2 ** third * 2 ** third * 2 ** (bounded - 2 * third);
}

function frexp(x: number): CallResults {
  if (x === 0 || !Number.isFinite(x)) return [x, 0];
  let exponent = Math.floor(Math.log2(Math.abs(x)));
  while (Math.abs(scale(x, -exponent)) >= 1) exponent++;
  return [scale(x, -exponent), exponent];
}

function seeded(seed: number): bigint {
  return (BigInt(seed >>> 0) << 16n) | 0x330en;
}

function random(args: Arguments): CallResults {
  chargeSteps(20);
  const own = generator();
  own.bits = BigInt.asUintN(48, own.bits * 0x5deece66dn + 0xbn);
  const fraction = (Number(own.bits >> 17n) % RANDOM_MAX) / RANDOM_MAX;
  if (args.length === 0) return fraction;
  if (args.length > 2) throw libraryCallError("wrong number of arguments");
  const low = args.length === 1 ? 1 : int32Argument(args, 0);
  const high = int32Argument(args, args.length - 1);
  if (low > high) throw badArgumentError(args.length - 1, "interval is empty");
  return Math.floor(fraction * (high - low + 1)) + low;
}
