/** Generates random valid and invalid commands on the ordered maps of several namespaces. */
import type { RandomArguments } from "./random-redis-commands.ts";
import { mapNamespaces } from "./sharded-maps.ts";

/** A key prefix that fills the space available in a row key. */
const long = "k".repeat(1_800);
const selectors = ["first_greater_than", "last_less_than", "last_less_or_equal", "none"];
const mutations = ["ADD", "BIT_XOR", "BYTE_MAX", "APPEND_IF_FITS", "COMPARE_AND_CLEAR", "none"];

/** Returns one command as an array of latin1 strings. */
export function randomMapCommand(from: RandomArguments): readonly string[] {
  const key = (): string => (from.below(8) === 0 ? long + from.below(3) : from.key());
  const range = (): string[] => [from.of(["*", key(), key()]), from.of(["*", key(), key()])];
  const options = [
    ["REVERSE"],
    ["LIMIT", from.integer()],
    ["END_KEY_SELECTOR", from.of(selectors)],
  ];
  return from.of<readonly string[]>([
    ["NAMESPACE", "USE", from.of(["global", "none", ...mapNamespaces])],
    ["ZSET", key(), from.value()],
    ["ZSET", key(), from.value()],
    ["ZGET", key()],
    from.of([
      ["ZDEL", key()],
      ["ZDELRANGE", ...range()],
    ]),
    ["ZGETRANGE", ...range(), ...from.some(...options)],
    ["ZGETKEY", key(), ...from.some(["KEY_SELECTOR", from.of(selectors)])],
    ["ZMUTATE", key(), from.value(), from.of(mutations)],
    [`${from.of(["ZINC", "ZSET"])}.${from.of(["I64", "F64", "D128"])}`, key(), from.integer()],
    from.of([["ZGET.I64", key()], ["ZGETRANGESIZE", ...range()], ["MULTI"], ["EXEC"], ["ZGET"]]),
  ]);
}
