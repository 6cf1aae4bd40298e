/** Checks that arbitrary tokens are either parsed or rejected, and never silently dropped. */
import fc from "fast-check";
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds, seeds } from "../../../test/support/torture.ts";
import { isCronosError } from "../../base/errors.ts";
import { builtinParameters } from "./parameters.ts";
import { readArguments } from "./read-arguments.ts";
import { tokenFromArgument } from "./tokens.ts";
import { builtinCommands } from "./builtin-commands.ts";
import { ShellTimeZone } from "./zone.ts";

const moment = {
  now: Date.parse("2030-01-31T12:00:00Z"),
  zone: new ShellTimeZone("Europe/Berlin"),
};
const names = Object.keys(builtinParameters);
const values = [
  "2h",
  "9:00",
  "tomorrow",
  "7",
  "ago",
  "1/s",
  "stop",
  "k=v",
  "__proto__=1",
  "",
  "{}",
  "--",
];
const texts = fc.oneof(
  fc.constantFrom(...names),
  fc.constantFrom(...values),
  fc.constantFrom(...names).map((name) => `--${name}`),
);

for (const seed of seeds(1, 20)) {
  test(`readArguments() keeps a token that it does not know, or refuses it, seed ${seed}`, () => {
    const isKept = (at: number, given: string[], place: number): void => {
      const word = builtinCommands[at];
      assert.ok(word !== undefined);
      try {
        const read = readArguments(
          word,
          given.toSpliced(place, 0, "odd").map(tokenFromArgument),
          moment,
        );
        const all = [...read.values.values()];
        assert.ok(all.some((value) => typeof value === "object" && value.text === "odd"));
        assert.ok(all.every((value) => typeof value !== "number" || Number.isFinite(value)));
      } catch (error) {
        if (!isCronosError(error, "INVALID_ARGUMENT")) throw error;
      }
    };
    const property = fc.property(
      fc.nat(builtinCommands.length - 1),
      fc.array(texts, { maxLength: 4 }),
      fc.nat(4),
      isKept,
    );
    fc.assert(property, { seed, numRuns: rounds(3000, 100_000) });
  });
}
