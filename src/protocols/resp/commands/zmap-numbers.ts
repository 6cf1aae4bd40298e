/**
 * Implements typed numbers in ordered maps: 64-bit integers, doubles and 128-bit decimals.
 * Incrementing a value of another format is an error. Integer increments are applied at commit, so
 * concurrent transactions do not conflict. Increments of doubles and decimals read the value first,
 * so they do conflict.
 */
import {
  decodeD128,
  decodeF64,
  decodeI64,
  encodeD128,
  encodeF64,
  encodeI64,
  createD128Incrementer,
  createF64Incrementer,
  createI64Incrementer,
  parseF64,
  parseI64,
} from "../../../models/zmap/numbers.ts";
import type { ValueIncrementer } from "../../../models/zmap/numbers.ts";
import {
  modifyZMapValueWithoutRead,
  getZMapValue,
  setZMapValue,
  readModifyWriteZMapValue,
} from "../../../models/zmap/zmap.ts";
import type { CommandHandler } from "../command.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import {
  argumentAt,
  defineCommands,
  firstKeyPositions,
  keyArgumentAt,
  fastReadFlags,
  fastWriteFlags,
} from "./arguments.ts";
import type { CommandDefinition } from "./arguments.ts";

const since = "0.2.0";

interface NumberType {
  readonly name: string;
  readonly what: string;
  readonly encode: (text: string) => Uint8Array;
  readonly increment: (text: string) => ValueIncrementer;
  readonly isBlind: boolean;
  readonly reply: (reply: ReplyWriter, value: Uint8Array) => void;
}

const types: readonly NumberType[] = [
  {
    name: "I64",
    what: "64-bit integer",
    encode: (text) => encodeI64(parseI64(text)),
    increment: (text) => createI64Incrementer(parseI64(text)),
    isBlind: true,
    reply: (reply, value) => reply.integer(decodeI64(value)),
  },
  {
    name: "F64",
    what: "double",
    encode: (text) => encodeF64(parseF64(text)),
    increment: (text) => createF64Incrementer(parseF64(text)),
    isBlind: false,
    reply: (reply, value) => reply.double(decodeF64(value)),
  },
  {
    name: "D128",
    what: "128-bit decimal",
    encode: encodeD128,
    increment: createD128Incrementer,
    isBlind: false,
    reply: (reply, value) => reply.text(decodeD128(value)),
  },
];

export const zmapNumberCommands = defineCommands(
  { group: "zmap", since, keys: firstKeyPositions },
  Object.fromEntries(types.flatMap(commandsOf)),
);

function commandsOf(type: NumberType): [string, CommandDefinition<"group" | "since">][] {
  const { name, what } = type;
  const write = { arity: 3, flags: fastWriteFlags };
  return [
    [`ZSET.${name}`, { ...write, summary: `Stores a ${what}`, run: setter(type) }],
    [`ZINC.${name}`, { ...write, summary: `Adds to a ${what}`, run: incrementer(type) }],
    [
      `ZGET.${name}`,
      { arity: 2, flags: fastReadFlags, summary: `Returns a ${what}`, run: getter(type) },
    ],
  ];
}

function setter({ encode }: NumberType): CommandHandler {
  return ({ session }, args, reply) => {
    const entry = {
      key: keyArgumentAt(args, 0),
      value: encode(argumentAt(args, 1).toString("latin1")),
    };
    const space = session.zmap;
    session.write((tx) => setZMapValue(tx, space, entry));
    reply.ok();
  };
}

function incrementer({ increment, isBlind }: NumberType): CommandHandler {
  return ({ session }, args, reply) => {
    const change = increment(argumentAt(args, 1).toString("latin1"));
    const key = keyArgumentAt(args, 0);
    const space = session.zmap;
    session.write((tx) =>
      (isBlind ? modifyZMapValueWithoutRead : readModifyWriteZMapValue)(tx, space, { key, change }),
    );
    reply.ok();
  };
}

function getter(type: NumberType): CommandHandler {
  return ({ session }, args, reply) => {
    const space = session.zmap;
    const value = getZMapValue(session.view(), space, keyArgumentAt(args, 0));
    if (value === undefined) reply.null();
    else type.reply(reply, value);
  };
}
