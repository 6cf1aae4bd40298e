/**
 * Checks that quoted values round-trip, and that other input is either split as Redis would or
 * rejected.
 */
import fc from "fast-check";
import { codePoints } from "../../../test/support/code-points.ts";
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds, seeds } from "../../../test/support/torture.ts";
import { isCronosError } from "../../base/errors.ts";
import { splitInlineCommand } from "../../protocols/resp/parser.ts";
import { escapeBytes } from "./safe-text.ts";
import { classifyLine, withoutComment } from "./statement.ts";
import { tokenize, quoteToken } from "./tokens.ts";

const lineOf = (signs: string) => fc.string({ unit: fc.constantFrom(...signs), maxLength: 24 });

for (const seed of seeds(1, 20)) {
  const options = { seed, numRuns: rounds(1000, 20_000) };

  test(`tokenize() round-trips strings, bytes and JSON, seed ${seed}`, () => {
    const texts = fc.array(fc.oneof(fc.string({ unit: codePoints }), lineOf(` "'\\{[]}ax`)));
    const isSame = (all: string[], bytes: Uint8Array, value: unknown): void => {
      const json = JSON.stringify([value], null, 1).replaceAll("\n", "");
      const typed = `"${escapeBytes(Buffer.from(bytes)).replaceAll('"', '\\"')}"`;
      const read = tokenize([json, typed, ...all.map(quoteToken)].join(" "));
      assert.deepEqual(
        read.map((token) => token.bytes),
        [json, bytes, ...all].map((each) => Buffer.from(each)),
      );
    };
    fc.assert(fc.property(texts, fc.uint8Array(), fc.jsonValue(), isSame), options);
  });

  test(`tokenize() agrees with the inline commands of the server, seed ${seed}`, () => {
    const agrees = (line: string): void => {
      const expected = splitInlineCommand(Buffer.from(line));
      if (expected === undefined) assert.throws(() => tokenize(line), isCronosError);
      else
        assert.deepEqual(
          tokenize(line).map(({ bytes }) => bytes),
          expected,
        );
    };
    fc.assert(fc.property(lineOf(` \t"'\\xn4é`), agrees), options);
  });

  test(`any line is either parsed or rejected with a usage error, seed ${seed}`, () => {
    const isHandled = (line: string): void => {
      assert.ok(classifyLine(line).kind);
      assert.ok(line.startsWith(withoutComment(line)));
      try {
        tokenize(line);
      } catch (error) {
        assert.ok(isCronosError(error, "INVALID_ARGUMENT"), String(error));
      }
    };
    fc.assert(fc.property(lineOf(` "'\\{}[]:,;-/*a1\ud800`), isHandled), options);
  });
}
