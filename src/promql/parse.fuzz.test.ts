import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { RE2JS } from "re2js";
import { minutelySeries, TestEvaluator } from "../../test/support/promql-evaluation.ts";
import { isCronosError } from "../base/errors.ts";
import { createLabelMatcher } from "./label-matcher.ts";

const queries = [
  "sum by ( x ) ( rate ( a { x =~ '1.*' , 'y' != `` } [ 5m ] offset - 1m @ end ( ) ) )",
  "a > bool on ( x ) group_left ( y ) - a ^ 2 or topk ( 1 , a ) unless vector ( time ( ) )",
  "quantile_over_time ( 0.5 , ( a + 1 ) [ max_of ( step ( ) , 2m ) * 2 : 1m ] @ 60 )",
  "label_replace ( a , 'x' , '$1' , 'y' , '(.*)' )",
].map((query) => query.split(" "));
const pieces = [...queries.flat(), ..."\\ \" # \n \0 é 😀 0x 1e999 NaN '\\x' '('".split(" ")];
const edit = fc.tuple(
  fc.nat(),
  fc.nat(2),
  fc.oneof(fc.constantFrom(...pieces), fc.string({ maxLength: 2 })),
);

test("parsePromql() refuses a damaged query with a position, or the query can be evaluated", async () => {
  const evaluator = new TestEvaluator([minutelySeries('a{x="1"}', [1, 2, 3])]);
  await fc.assert(
    fc.asyncProperty(
      fc.constantFrom(...queries),
      fc.array(edit, { maxLength: 3 }),
      async (query, edits) => {
        const tokens = [...query];
        for (const [at, count, piece] of edits) tokens.splice(at % tokens.length, count, piece);
        try {
          await evaluator.evaluate(tokens.join(" "), 120_000);
        } catch (error) {
          if (edits.length === 0 || !isCronosError(error)) throw error;
          assert.match(error.message, /PromQL at \d+:\d+: |Cannot evaluate \d+ steps/);
        }
      },
    ),
    { numRuns: 500 },
  );
});

test("createLabelMatcher() agrees with RE2 in its fast paths", () => {
  const textOf = (units: string, maxLength: number) =>
    fc.string({ unit: fc.constantFrom(...units.split(" ")), maxLength });
  const patterns = fc
    .tuple(
      fc.constantFrom("%", "(%)", "^(?:%)$", ".*%", "%.*"),
      textOf("a b | .* .+ \\. \\ ( ) ?", 4),
    )
    .map(([frame, body]) => frame.replace("%", body));
  fc.assert(
    fc.property(patterns, fc.array(textOf("a b . | \\ \n", 3)), (value, texts) => {
      const create = () => createLabelMatcher({ name: "x", operator: "=~", value });
      let reference: RE2JS;
      try {
        reference = RE2JS.compile(value, RE2JS.DOTALL);
      } catch {
        assert.throws(create, { code: "INVALID_ARGUMENT" });
        return;
      }
      const matcher = create();
      for (const text of [...texts, ...(matcher.literals ?? [])]) {
        assert.equal(matcher.matches(text), reference.matcher(text).matches());
      }
    }),
    { numRuns: 500 },
  );
});
