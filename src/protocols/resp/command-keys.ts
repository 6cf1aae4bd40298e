/** Which arguments of a request are keys. */
import { isInt64Text, parseInt64 } from "../../models/keys/numbers.ts";
import type { CommandSpec } from "./command.ts";

/** The keys among a command's arguments (without its name). */
export function keysOf(spec: CommandSpec, args: readonly Buffer[]): readonly Buffer[] {
  if (spec.findKeys !== undefined) {
    return spec
      .findKeys(args)
      .map((index) => args[index])
      .filter((key) => key !== undefined);
  }
  if (spec.keys === undefined || spec.keys.first === 0) return [];
  const { first, last, step } = spec.keys;
  const end = last < 0 ? args.length + last : last - 1;
  const keys: Buffer[] = [];
  for (let at = first - 1; at <= end; at += step) {
    const key = args[at];
    if (key !== undefined) keys.push(key);
  }
  return keys;
}

/**
 * The fields of a command whose keys follow their number, which is at `index`, counted with the
 * name as 0. The keys at the indexes `others` of its arguments come first.
 */
export function countedKeys(index: number, others: readonly number[] = []) {
  return {
    findKeys: (args: readonly Buffer[]): readonly number[] => {
      const text = args[index - 1];
      const count = text !== undefined && isInt64Text(text) ? Number(parseInt64(text)) : 0;
      if (count < 1 || index + count > args.length) return [];
      return [...others, ...Array.from({ length: count }, (_, at) => index + at)];
    },
    keySearch: {
      begin: { type: "index", spec: { index } },
      find: { type: "keynum", spec: { keynumidx: 0, firstkey: 1, keystep: 1 } },
    },
  };
}

/** Its keys, fields or other repeated items. The shortest form of a command has one. */
export function countItems({ arity, keys, itemArguments }: CommandSpec, args: number): number {
  const further = args + 1 - Math.max(Math.abs(arity), 2);
  return 1 + Math.ceil(further / (itemArguments ?? Math.max(keys?.step ?? 1, 1)));
}
