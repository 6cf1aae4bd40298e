/** The bit library: operations on signed 32-bit integers. */
import type { NativeFunction } from "../runtime/values.ts";
import { numberArgument } from "./arguments.ts";
import type { Arguments, LibraryFunctions } from "./arguments.ts";

const scratch = new DataView(new ArrayBuffer(8));

export const bitFunctions: LibraryFunctions = {
  tobit: (args) => bitsAt(args, 0),
  bnot: (args) => ~bitsAt(args, 0),
  band: folding((a, b) => a & b),
  bor: folding((a, b) => a | b),
  bxor: folding((a, b) => a ^ b),
  lshift: shifting((bits, by) => bits << by),
  rshift: shifting((bits, by) => (bits >>> by) | 0),
  arshift: shifting((bits, by) => bits >> by),
  rol: shifting((bits, by) => (bits << by) | (bits >>> -by)),
  ror: shifting((bits, by) => (bits >>> by) | (bits << -by)),
  bswap: (args) => {
    scratch.setInt32(0, bitsAt(args, 0));
    return scratch.getInt32(0, true);
  },
  tohex: (args) => {
    const all = (bitsAt(args, 0) >>> 0).toString(16).padStart(8, "0");
    const count = args.length < 2 ? 8 : bitsAt(args, 1);
    const digits = all.slice(Math.max(0, 8 - Math.abs(count)));
    return count < 0 ? digits.toUpperCase() : digits;
  },
};

/**
 * Converts an argument to a 32-bit integer. Adding 2^52 + 2^51 rounds it to the nearest integer,
 * and leaves that in the low bits of the double.
 */
function bitsAt(args: Arguments, at: number): number {
  scratch.setFloat64(0, numberArgument(args, at) + (2 ** 52 + 2 ** 51));
  return scratch.getInt32(4);
}

function folding(combine: (a: number, b: number) => number): NativeFunction {
  return (args) => {
    let bits = bitsAt(args, 0);
    for (let at = args.length - 1; at > 0; at--) bits = combine(bits, bitsAt(args, at));
    return bits;
  };
}

function shifting(shift: (bits: number, by: number) => number): NativeFunction {
  return (args) => shift(bitsAt(args, 0), bitsAt(args, 1));
}
