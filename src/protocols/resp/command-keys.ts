/** Finds the keys among the arguments of a command. */
import { isInt64Text, parseInt64 } from "../../models/keys/numbers.ts";
import type { CommandSpec } from "./command.ts";

/** Returns the keys among `args`, which do not include the command name. */
export function commandKeys(spec: CommandSpec, args: readonly Buffer[]): readonly Buffer[] {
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
 * Returns the CommandSpec fields for a command with `numkeys key …` arguments. `index` is the
 * position of `numkeys`, where the command name is 0. `others` are the indexes in `args` of
 * additional keys, which are listed first.
 */
export function keySpecForNumKeysArgument(index: number, others: readonly number[] = []) {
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

/**
 * Counts the keys, fields or other repeated items of a command. Its shortest form counts as one.
 */
export function countRepeatedArguments(
  { arity, keys, itemArguments }: CommandSpec,
  args: number,
): number {
  const further = args + 1 - Math.max(Math.abs(arity), 2);
  return 1 + Math.ceil(further / (itemArguments ?? Math.max(keys?.step ?? 1, 1)));
}
