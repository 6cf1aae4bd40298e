/** The cjson library. Unlike in Redis, its settings last only until the end of the run. */
import { chargeAllocation } from "../runtime/meter.ts";
import { lazyPerRun } from "../runtime/state.ts";
import { tableFromFields } from "../runtime/values.ts";
import type { NativeFunction, Value } from "../runtime/values.ts";
import { badArgumentError, int32Argument, stringArgument } from "./arguments.ts";
import type { Arguments } from "./arguments.ts";
import { JsonDecoder } from "./json-decoder.ts";
import type { DecoderSettings } from "./json-decoder.ts";
import { JsonEncoder } from "./json-encoder.ts";
import type { EncoderSettings } from "./json-encoder.ts";

const MODULE_BYTES = 4_000;

interface Settings extends EncoderSettings, DecoderSettings {
  keepsBuffer: boolean | "null";
}

/** Changes a setting unless the argument is nil, and returns its value. */
type Option = (settings: Settings, args: Arguments, at: number) => Value;
type NameOf<T> = { [K in keyof Settings]: Settings[K] extends T ? K : never }[keyof Settings];

function defaults(): Settings {
  return {
    encodeDepth: 1_000,
    decodeDepth: 1_000,
    precision: 14,
    encodesInvalidNumbers: false,
    decodesInvalidNumbers: true,
    convertsSparse: false,
    sparseRatio: 2,
    sparseSafe: 10,
    keepsBuffer: true,
  };
}

export function createCjsonModule(settings = lazyPerRun(defaults)): Record<string, Value> {
  const configuring =
    (...options: readonly Option[]): NativeFunction =>
    (args) => {
      if (args.length > options.length)
        throw badArgumentError(options.length, "found too many arguments");
      return options.map((option, at) => option(settings(), args, at));
    };
  return {
    encode: (args) => new JsonEncoder(settings()).encode(single(args)[0]),
    decode: (args) => new JsonDecoder(stringArgument(single(args), 0), settings()).decode(),
    encode_max_depth: configuring(integer("encodeDepth", 1)),
    decode_max_depth: configuring(integer("decodeDepth", 1)),
    encode_number_precision: configuring(integer("precision", 1, 14)),
    encode_invalid_numbers: configuring(toggle("encodesInvalidNumbers")),
    decode_invalid_numbers: configuring(toggle("decodesInvalidNumbers")),
    encode_keep_buffer: configuring(toggle("keepsBuffer")),
    encode_sparse_array: configuring(
      toggle("convertsSparse"),
      integer("sparseRatio", 0),
      integer("sparseSafe", 0),
    ),
    new: () => {
      chargeAllocation(MODULE_BYTES);
      const own = defaults();
      return tableFromFields(createCjsonModule(() => own));
    },
    null: null,
    _NAME: "cjson",
    _VERSION: "2.1.0",
  };
}

function single(args: Arguments): Arguments {
  if (args.length !== 1) throw badArgumentError(0, "expected 1 argument");
  return args;
}

function integer(name: NameOf<number>, min: number, max = 2 ** 31 - 1): Option {
  return (settings, args, at) => {
    const value = int32Argument(args, at, settings[name]);
    if (value >= min && value <= max) return (settings[name] = value);
    throw badArgumentError(0, `expected integer between ${min} and ${max}`);
  };
}

function toggle(name: NameOf<boolean | "null">): Option {
  return (settings, args, at) => {
    const value = args[at];
    if (value === undefined) return settings[name];
    if (typeof value === "boolean") return (settings[name] = value);
    const word = stringArgument(args, at);
    if (word === "on" || word === "off") return (settings[name] = word === "on");
    if (word === "null" && name === "encodesInvalidNumbers") return (settings[name] = word);
    throw badArgumentError(at, `invalid option '${word}'`);
  };
}
