import { test } from "node:test";
import { checkExpressionCases } from "./test-cases.ts";
import type { ExpressionCase } from "./test-cases.ts";

const id = '{"$oid": "0123456789abcdef01234567"}';
const date = '{"$date": "1970-01-01T00:00:00.123Z"}';

test("$convert and the short forms convert all pairs of types", () => {
  const cases = [
    ["1.9", "double", "1.9"],
    ["1.9", "string", '"1.9"'],
    ["1.9", "bool", "true"],
    ["1.9", "date", '{"$date": "1970-01-01T00:00:00.001Z"}'],
    ["1.9", "int", "1"],
    ["1.9", "long", '{"$numberLong": "1"}'],
    ["1.9", "decimal", '{"$numberDecimal": "1.90000000000000"}'],
    ['"1.9"', "double", "1.9"],
    ['"-5"', "int", "-5"],
    ['"5"', "long", '{"$numberLong": "5"}'],
    ['"1.9"', "decimal", '{"$numberDecimal": "1.9"}'],
    ['""', "bool", "true"],
    ['"0123456789abcdef01234567"', "objectId", id],
    ['"1970-01-01T00:00:00.123Z"', "date", date],
    [id, "string", '"0123456789abcdef01234567"'],
    [id, "date", '{"$date": "1970-08-09T22:25:43Z"}'],
    [id, "bool", "true"],
    ["false", "double", "0.0"],
    ["true", "string", '"true"'],
    ["true", "int", "1"],
    [date, "double", "123.0"],
    [date, "long", '{"$numberLong": "123"}'],
    [date, "string", '"1970-01-01T00:00:00.123Z"'],
    ["1", "double", "1.0"],
    ['{"$numberLong": "1"}', "date", '{"$date": "1970-01-01T00:00:00.001Z"}'],
    ['{"$numberDecimal": "-1.9"}', "int", "-1"],
    ["[1]", "bool", "true"],
    ['{"$timestamp": {"t": 5, "i": 1}}', "date", '{"$date": "1970-01-01T00:00:05Z"}'],
  ] as const;
  const shortForm = (type: string) => `$to${type[0]?.toUpperCase()}${type.slice(1)}`;
  checkExpressionCases(
    cases.flatMap(([input, type, result]): ExpressionCase[] => {
      const document = `{"v": ${input}}`;
      return [
        [`{"$convert": {"input": "$v", "to": "${type}"}}`, document, result],
        [`{"${shortForm(type)}": "$v"}`, document, result],
      ];
    }),
  );
});

test("$convert rejects unsupported conversions unless onError is given", () => {
  const unsupported = [
    [id, "int"],
    ["1", "date"],
    [date, "int"],
    ["false", "date"],
    ["1.9", "objectId"],
    ["1.9", "array"],
    ["1.9", "missing"],
    ['"12x"', "int"],
    ['"1.5"', "int"],
    ['" 1"', "double"],
    ["1e10", "int"],
    ['{"$numberDouble": "NaN"}', "long"],
  ] as const;
  checkExpressionCases(
    unsupported.map(([input, type]) => {
      const convert = `{"$convert": {"input": "$v", "to": "${type}", "onError": "no"}}`;
      return [convert, `{"v": ${input}}`, '"no"'];
    }),
  );
  checkExpressionCases([
    ['{"$convert": {"input": "$nope", "to": "int", "onNull": "none"}}', "{}", '"none"'],
    ['{"$toInt": null}', "{}", "null"],
    ['{"$convert": {"input": 1, "to": null}}', "{}", "null"],
    [
      '{"$toInt": {"$literal": {"a": 1}}}',
      "{}",
      "241 Unsupported conversion from object to int in $convert with no onError value",
    ],
    ['{"$convert": {"input": 1, "to": "x"}}', "{}", "2 Unknown type name: x"],
    [
      '{"$convert": {"input": {"$divide": [1, 0]}, "to": "int", "onError": 1}}',
      "{}",
      "2 can't $divide by zero",
    ],
  ]);
});
