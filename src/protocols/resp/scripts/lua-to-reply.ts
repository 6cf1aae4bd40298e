/** Writes the result of a script as a reply, by Redis' rules. Metatables are ignored. */
import { chargeAllocation, chargeSteps } from "../../../lua/runtime/meter.ts";
import { truncateAtNul, formatNumber, toInteger } from "../../../lua/runtime/numbers.ts";
import { Table } from "../../../lua/runtime/values.ts";
import type { Value } from "../../../lua/runtime/values.ts";
import type { ReplyWriter, RespVersion } from "../reply-writer.ts";

const DEPTH_MAX = 1_000;
const ELEMENT_BYTES = 64;
const LINE_STEPS = 50;
const TABLE_STEPS = 20;

export interface ScriptReplyOutput {
  readonly reply: ReplyWriter;
  /** The protocol version that the script selected with redis.setresp(). */
  readonly version: RespVersion;
}

export function luaToReply(value: Value, output: ScriptReplyOutput, depth = 0): void {
  const { reply, version } = output;
  chargeAllocation(ELEMENT_BYTES + (typeof value === "string" ? value.length : 0));
  if (typeof value === "string") reply.binary(value);
  else if (typeof value === "number") {
    const integer = toInteger(value);
    reply.integer(Number.isSafeInteger(integer) ? integer : BigInt(integer));
  } else if (typeof value === "boolean" && version === 3) reply.boolean(value);
  else if (value === true) reply.integer(1);
  else if (!(value instanceof Table)) reply.null();
  else if (depth === DEPTH_MAX) reply.error(lineOf("ERR reached lua stack limit"));
  else if (!writeScalar(value, reply)) writeCollection(value, output, depth + 1);
}

function lineOf(text: string): string {
  chargeSteps(LINE_STEPS + text.length);
  chargeAllocation(text.length);
  return truncateAtNul(text).replaceAll(/[\r\n]/g, " ");
}

/** Writes a table that represents a single value, such as {ok = text}. Returns false for others. */
function writeScalar(table: Table, reply: ReplyWriter): boolean {
  const error = table.get("err");
  const status = table.get("ok");
  const double = table.get("double");
  const bigNumber = table.get("big_number");
  if (typeof error === "string") reply.error(Buffer.from(lineOf(error), "latin1").toString());
  else if (typeof status === "string") reply.raw(Buffer.from(`+${lineOf(status)}\r\n`, "latin1"));
  else if (typeof double === "number") writeTyped(reply, ",", formatNumber(double, 17));
  else if (typeof bigNumber === "string") writeTyped(reply, "(", lineOf(bigNumber));
  else return writeVerbatim(table.get("verbatim_string"), reply);
  return true;
}

function writeVerbatim(fields: Value, reply: ReplyWriter): boolean {
  if (!(fields instanceof Table)) return false;
  const format = fields.get("format");
  const text = fields.get("string");
  if (typeof format !== "string" || typeof text !== "string") return false;
  chargeAllocation(text.length);
  writeTyped(reply, `=${text.length + 4}\r\n${format.slice(0, 3).padEnd(3)}:`, text);
  return true;
}

/** Writes a RESP3 type, or a bulk string in RESP2. */
function writeTyped(reply: ReplyWriter, header: string, text: string): void {
  if (reply.version === 2) reply.binary(text);
  else reply.raw(Buffer.from(`${header}${text}\r\n`, "latin1"));
}

function writeCollection(table: Table, output: ScriptReplyOutput, depth: number): void {
  const { reply } = output;
  chargeSteps(TABLE_STEPS);
  const map = table.get("map");
  const set = table.get("set");
  let elements: readonly Value[];
  if (map instanceof Table) {
    elements = map.keys().flatMap((key) => [key, map.get(key)]);
    reply.map(elements.length / 2);
  } else if (set instanceof Table) {
    elements = set.keys();
    reply.set(elements.length);
  } else {
    const end = table.items.findIndex((item) => item === undefined);
    chargeAllocation(ELEMENT_BYTES * Math.max(end, 0));
    elements = end < 0 ? table.items : table.items.slice(0, end);
    reply.array(elements.length);
  }
  for (const element of elements) luaToReply(element, output, depth);
}
