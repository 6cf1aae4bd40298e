/** Lua's table library. It ignores metatables, as in Lua 5.1. */
import { callFromLibrary } from "../runtime/calls.ts";
import { chargeAllocation, chargeSteps } from "../runtime/meter.ts";
import { coerceToLuaString } from "../runtime/numbers.ts";
import { isLess } from "../runtime/operators.ts";
import { libraryCallError } from "../runtime/state.ts";
import {
  firstResult,
  isTruthy,
  noValues,
  typeName,
  BYTES_PER_ARRAY_ELEMENT,
} from "../runtime/values.ts";
import type { CallResults, Value } from "../runtime/values.ts";
import {
  functionArgument,
  int32Argument,
  stringArgument,
  tableArgument,
  requireWritableTable,
} from "./arguments.ts";
import type { Arguments, LibraryFunctions } from "./arguments.ts";
import { TextBuilder } from "./text-builder.ts";

export const tableFunctions: LibraryFunctions = {
  concat,
  foreach: (args) => visit(args, tableArgument(args, 0).keys()),
  foreachi: (args) => visit(args, positions(tableArgument(args, 0).length)),
  getn: (args) => tableArgument(args, 0).length,
  insert,
  maxn: (args) => {
    const numbers = tableArgument(args, 0)
      .keys()
      .filter((key) => typeof key === "number");
    return numbers.reduce((max, key) => Math.max(max, key), 0);
  },
  remove,
  setn: (args) => {
    tableArgument(args, 0);
    throw libraryCallError("'setn' is obsolete");
  },
  sort,
};

function concat(args: Arguments): CallResults {
  const separator = stringArgument(args, 1, "");
  const table = tableArgument(args, 0);
  const first = int32Argument(args, 2, 1);
  const last = int32Argument(args, 3, table.length);
  const result = new TextBuilder();
  for (let at = first; at <= last; at++) {
    const text = coerceToLuaString(table.get(at));
    if (text === undefined) {
      const type = typeName(table.get(at));
      throw libraryCallError(`invalid value (${type}) at index ${at} in table for 'concat'`);
    }
    result.add(text);
    if (at < last && separator !== "") result.add(separator);
  }
  return result.finish();
}

function* positions(count: number): Iterable<number> {
  for (let at = 1; at <= count; at++) yield at;
}

function visit(args: Arguments, keys: Iterable<Value>): CallResults {
  const table = tableArgument(args, 0);
  const visitor = functionArgument(args, 1);
  for (const key of keys) {
    const result = firstResult(callFromLibrary(visitor, [key, table.get(key)]));
    if (result !== undefined) return result;
  }
  return noValues;
}

function insert(args: Arguments): CallResults {
  const table = requireWritableTable(tableArgument(args, 0));
  if (args.length !== 2 && args.length !== 3) {
    throw libraryCallError("wrong number of arguments to 'insert'");
  }
  const end = table.length + 1;
  const position = args.length === 2 ? end : int32Argument(args, 1);
  for (let at = end; at > position; at--) {
    chargeSteps(1);
    table.set(at, table.get(at - 1));
  }
  table.set(position, args.at(-1));
  return noValues;
}

function remove(args: Arguments): CallResults {
  const table = tableArgument(args, 0);
  const { length } = table;
  const position = int32Argument(args, 1, length);
  if (position < 1 || position > length) return noValues;
  const { items } = requireWritableTable(table);
  const removed = items[position - 1];
  chargeSteps((length - position) >> 2);
  for (let at = position; at < length; at++) items[at - 1] = items[at];
  items[length - 1] = undefined;
  return removed;
}

/** Unlike Lua's, this sort is stable, and accepts any order function. */
function sort(args: Arguments): CallResults {
  const table = tableArgument(args, 0);
  const order = args[1] === undefined ? undefined : functionArgument(args, 1);
  chargeAllocation(2 * BYTES_PER_ARRAY_ELEMENT * table.length);
  const values = table.items.slice(0, table.length);
  // Sort indexes instead of values, because JavaScript never passes undefined (nil) to a
  // comparator. V8 only checks whether the result is negative, so one call of the order function is
  // enough.
  const sorted = [...values.keys()].sort((left, right) => {
    chargeSteps(4);
    const a = values[left];
    const b = values[right];
    const precedes =
      order === undefined ? isLess(a, b) : firstResult(callFromLibrary(order, [a, b]));
    return isTruthy(precedes) ? -1 : 1;
  });
  for (const [to, from] of sorted.entries()) requireWritableTable(table).set(to + 1, values[from]);
  return noValues;
}
