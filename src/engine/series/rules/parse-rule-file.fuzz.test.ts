import { test } from "node:test";
import fc from "fast-check";
import { isCronosError } from "../../../base/errors.ts";
import { expandTemplate } from "./expand-template.ts";
import { parseRuleFile } from "./parse-rule-file.ts";
import { parseTemplate } from "./parse-template.ts";
import { templateFunctions } from "./template-functions.ts";
import { TemplateError } from "./template-values.ts";

const pace = (): undefined => undefined;
const oneOf = (words: string) => fc.constantFrom(...words.split(" "));
const joined = (part: fc.Arbitrary<string>) =>
  fc.array(part, { maxLength: 3 }).map((parts) => parts.join(" "));

test("a damaged rule file loads, or is refused with a position", async () => {
  const valid = `groups:
- name: g
  interval: 1m
  labels: &l { a: "{{ $value }}" }
  rules:
  - alert: A
    expr: sum(up) > 1
    annotations: { <<: *l }
  - { record: r, expr: SELECT v FROM m }`;
  const insert = fc.oneof(oneOf("*l &l [ ] { } : - ? | ~ !!set !!omap --- \n \t '"), fc.string());
  const edits = fc.array(fc.tuple(fc.nat(valid.length), fc.nat(8), insert), { maxLength: 3 });
  const property = fc.asyncProperty(edits, async (all) => {
    let text = valid;
    for (const [at, cut, added] of all) text = text.slice(0, at) + added + text.slice(at + cut);
    await parseRuleFile({ name: "f", topic: "t", text }, pace).catch((error: unknown) => {
      if (!isCronosError(error, "INVALID_ARGUMENT") || !/at line/.test(error.message)) throw error;
    });
  });
  await fc.assert(property, { numRuns: 200 });
});

test("any template expands, or fails with a TemplateError", async () => {
  const operand = oneOf('$value $labels $labels.a . $x 0 -1e999 "(" "%.99g%9.e%q" "$9" (query)');
  const call = fc
    .tuple(fc.constantFrom(...templateFunctions.keys()), joined(operand))
    .map((parts) => parts.join(" "));
  const noise = joined(fc.oneof(oneOf("if else end $x:= | ( ) - /* }} {{"), call, fc.string()));
  const block = fc
    .tuple(oneOf("if with range"), operand, call)
    .map(([word, value, body]) => `${word} $x := ${value} }}{{ ${body} }}{{ end`);
  const template = joined(fc.oneof(call, block, noise).map((action) => `{{ ${action} }}`));
  const property = fc.asyncProperty(template, fc.double(), async (text, value) => {
    const sample = { labels: Object.entries({ a: "b" }), value };
    try {
      await expandTemplate(parseTemplate(text), sample, { pace, query: async () => [sample] });
    } catch (error) {
      if (!(error instanceof TemplateError)) throw error;
    }
  });
  await fc.assert(property, { numRuns: 1000 });
});
