import { test } from "node:test";
import { checkExpressionCases } from "../test-cases.ts";

test("regex operators report positions in code points", () => {
  const document =
    '{"a": "😀 Cafe cafe", "r": {"$regularExpression": {"pattern": "C(a)(x)?", "options": "i"}}}';
  const first = '{"match": "Ca", "idx": 2, "captures": ["a", null]}';
  const second = '{"match": "ca", "idx": 7, "captures": ["a", null]}';
  checkExpressionCases([
    ['{"$regexFind": {"input": "$a", "regex": "$r"}}', document, first],
    ['{"$regexFindAll": {"input": "$a", "regex": "$r"}}', document, `[${first}, ${second}]`],
    ['{"$regexMatch": {"input": "$a", "regex": "CAFE$"}}', document, "false"],
    ['{"$regexMatch": {"input": "$a", "regex": "CAFE$", "options": "i"}}', document, "true"],
    ['{"$regexFind": {"input": "$a", "regex": "tea"}}', document, "null"],
    ['{"$regexFindAll": {"input": "$nope", "regex": "tea"}}', document, "[]"],
    ['{"$regexMatch": {"input": "$nope", "regex": "tea"}}', document, "false"],
    [
      '{"$regexFindAll": {"input": "ab", "regex": "x*"}}',
      document,
      '[{"match": "", "idx": 0, "captures": []}, {"match": "", "idx": 1, "captures": []}]',
    ],
  ]);
});

test("$regexMatch refuses wrong arguments", () => {
  checkExpressionCases([
    [
      '{"$regexMatch": {"input": 1, "regex": "a"}}',
      "{}",
      "51104 $regexMatch needs 'input' to be of type string, found: int",
    ],
    [
      '{"$regexMatch": {"input": "a", "regex": 1}}',
      "{}",
      "51105 $regexMatch needs 'regex' to be of type string or regex, found: int",
    ],
    [
      '{"$regexMatch": {"input": "a", "regex": "a", "options": "q"}}',
      "{}",
      "51108 $regexMatch invalid flag in regex options: q",
    ],
  ]);
});
