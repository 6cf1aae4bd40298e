/**
 * Converts the reply of a command to a Lua value, by Redis' rules. The reply is not validated,
 * because this server wrote it.
 */
import { assert } from "../../../base/assert.ts";
import { decodeLatin1 } from "../../../base/buffer-view.ts";
import { skipErrorStatsFieldName } from "../../../engine/scripts/redis-library.ts";
import { chargeAllocation } from "../../../lua/runtime/meter.ts";
import { coerceToLuaNumber } from "../../../lua/runtime/numbers.ts";
import { STRING_OVERHEAD_BYTES } from "../../../lua/runtime/operators.ts";
import { Table, tableFromFields } from "../../../lua/runtime/values.ts";
import type { Value } from "../../../lua/runtime/values.ts";

const CR = 0x0d;
const BULK = 0x24;

interface Input {
  readonly bytes: Buffer;
  at: number;
}

export function replyToLua(bytes: Buffer, start = 0, end = bytes.length): Value {
  assert(end > start, "A command must write a reply");
  chargeAllocation(end - start);
  return read({ bytes, at: start });
}

function read(input: Input): Value {
  const { bytes, at } = input;
  let end = at + 1;
  while (end < bytes.length && bytes[end] !== CR) end++;
  input.at = end + 2;
  // Most elements of a long reply are bulk strings, which need not wait for the comparisons below.
  if (bytes[at] === BULK) return readBulk(input, integerIn(bytes, at + 1, end));
  const type = String.fromCharCode(bytes[at] as number);
  switch (type) {
    case ":":
      return integerIn(bytes, at + 1, end);
    case "+":
      return new Table().set("ok", decodeLatin1(bytes, at + 1, end));
    case "-":
      return new Table()
        .set("err", decodeLatin1(bytes, at + 1, end))
        .set(skipErrorStatsFieldName, true);
    case "_":
      return undefined;
    case "#":
      return decodeLatin1(bytes, at + 1, end) === "t";
    case ",":
      return new Table().set("double", coerceToLuaNumber(decodeLatin1(bytes, at + 1, end)));
    case "(":
      return new Table().set("big_number", decodeLatin1(bytes, at + 1, end));
    default:
      return readBody(input, type, integerIn(bytes, at + 1, end));
  }
}

function readBulk(input: Input, length: number): string | false {
  if (length < 0) return false;
  chargeAllocation(STRING_OVERHEAD_BYTES);
  const text = decodeLatin1(input.bytes, input.at, input.at + length);
  input.at += length + 2;
  return text;
}

function readBody(input: Input, type: string, length: number): Value {
  if (length < 0) return false;
  if (type === "=") {
    const text = readBulk(input, length) || "";
    const verbatim = tableFromFields({ format: text.slice(0, 3), string: text.slice(4) });
    return new Table().set("verbatim_string", verbatim);
  }
  const table = new Table();
  for (let key = 1; key <= length; key++) {
    if (type === "*") table.set(key, read(input));
    else table.set(read(input) ?? false, type === "%" ? read(input) : true);
  }
  return type === "*" ? table : new Table().set(type === "%" ? "map" : "set", table);
}

function integerIn(bytes: Buffer, start: number, end: number): number {
  if (end - start > 15) return Number(decodeLatin1(bytes, start, end));
  if (bytes[start] === 0x2d) return -integerIn(bytes, start + 1, end);
  let value = 0;
  for (let at = start; at < end; at++) value = 10 * value + (bytes[at] as number) - 0x30;
  return value;
}
