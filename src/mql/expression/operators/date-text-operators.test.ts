import { test } from "node:test";
import { checkExpressionCases } from "../test-cases.ts";

const document = '{"t": {"$date": "2017-01-01T15:08:51.911Z"}}';

test("$dateToString supports all specifiers", () => {
  const cases = [
    ['"%Y-%m-%d %H:%M:%S.%L %% %j"', "2017-01-01 15:08:51.911 % 001"],
    ['"%Y-W%w-%U %G-W%u-%V %b %B"', "2017-W1-01 2016-W7-52 Jan January"],
    ['"%H:%M %z %Z", "timezone": "America/New_York"', "10:08 -0500 -300"],
    ['"%H:%M %z %Z", "timezone": "+05:30"', "20:38 +0530 330"],
  ] as const;
  checkExpressionCases(
    cases.map(([format, text]) => {
      return [`{"$dateToString": {"date": "$t", "format": ${format}}}`, document, `"${text}"`];
    }),
  );
  const zone = '"timezone": "America/New_York"';
  checkExpressionCases([
    ['{"$dateToString": {"date": "$t"}}', document, '"2017-01-01T15:08:51.911Z"'],
    [`{"$dateToString": {"date": "$t", ${zone}}}`, document, '"2017-01-01T10:08:51.911"'],
    ['{"$dateToString": {"date": "$nope", "onNull": "none"}}', document, '"none"'],
    ['{"$dateToString": {"date": "$t", "format": null}}', document, "null"],
    [
      '{"$dateToString": {"date": "$t", "format": "%n"}}',
      document,
      "18536 Invalid format character '%n' in format string",
    ],
    [
      '{"$dateToString": {"date": "$t", "format": "%"}}',
      document,
      "18535 Unmatched '%' at end of format string",
    ],
    ['{"$dateToString": {}}', document, "18628 Missing 'date' parameter to $dateToString"],
  ]);
});

test("$dateFromString supports onError and onNull", () => {
  const date = '{"$date": "2017-02-08T12:10:40.787Z"}';
  const text = '"dateString": "2017-02-08T13:10:40.787"';
  checkExpressionCases([
    [`{"$dateFromString": {${text}, "timezone": "Europe/Berlin"}}`, "{}", date],
    ['{"$dateFromString": {"dateString": "$nope"}}', "{}", "null"],
    ['{"$dateFromString": {"dateString": "$nope", "onNull": 1}}', "{}", "1"],
    ['{"$dateFromString": {"dateString": "x", "onError": "bad"}}', "{}", '"bad"'],
    ['{"$dateFromString": {"dateString": 5, "onError": "bad"}}', "{}", '"bad"'],
    [
      '{"$dateFromString": {"dateString": 5}}',
      "{}",
      "241 $dateFromString requires that 'dateString' be a string, found: int with value 5",
    ],
  ]);
});
