import { test } from "node:test";
import { checkExpressionCases } from "../test-cases.ts";

test("date part operators such as $year use the local time of a time zone", () => {
  const document = '{"t": {"$date": "2017-01-01T03:04:05.678Z"}, "z": "America/New_York"}';
  const cases = [
    ["$year", "2017", "2016"],
    ["$month", "1", "12"],
    ["$dayOfMonth", "1", "31"],
    ["$hour", "3", "22"],
    ["$minute", "4", "4"],
    ["$second", "5", "5"],
    ["$millisecond", "678", "678"],
    ["$dayOfYear", "1", "366"],
    ["$dayOfWeek", "1", "7"],
    ["$week", "1", "52"],
    ["$isoWeekYear", '{"$numberLong": "2016"}', '{"$numberLong": "2016"}'],
    ["$isoWeek", "52", "52"],
    ["$isoDayOfWeek", "7", "6"],
  ] as const;
  for (const [name, utc, local] of cases) {
    checkExpressionCases([
      [`{"${name}": "$t"}`, document, utc],
      [`{"${name}": ["$t"]}`, document, utc],
      [`{"${name}": {"date": "$t", "timezone": "$z"}}`, document, local],
      [`{"${name}": "$nope"}`, document, "null"],
    ]);
  }
  checkExpressionCases([
    ['{"$year": {"$oid": "507c7f79bcf86cd7994f6c0e"}}', "{}", "2012"],
    ['{"$year": 5}', "{}", "16006 can't convert from BSON type int to Date"],
    [
      '{"$year": {"date": "$t", "timezone": 1}}',
      document,
      "40517 timezone must evaluate to a string, found int",
    ],
    [
      '{"$year": {"date": "$t", "timezone": "Mars"}}',
      document,
      '40485 unrecognized time zone identifier: "Mars"',
    ],
  ]);
});

test("$dateToParts and $dateFromParts are inverses", () => {
  const document = '{"t": {"$date": "2017-01-01T12:13:14.015Z"}}';
  const clock = '"hour": 12, "minute": 13, "second": 14, "millisecond": 15';
  const natural = `{"year": 2017, "month": 1, "day": 1, ${clock}}`;
  const iso = `{"isoWeekYear": 2016, "isoWeek": 52, "isoDayOfWeek": 7, ${clock}}`;
  const date = '{"$date": "2017-01-01T12:13:14.015Z"}';
  checkExpressionCases([
    ['{"$dateToParts": {"date": "$t"}}', document, natural],
    ['{"$dateToParts": {"date": "$t", "iso8601": true}}', document, iso],
    [`{"$dateFromParts": ${natural}}`, document, date],
    [`{"$dateFromParts": ${iso}}`, document, date],
  ]);
});

test("$dateFromParts carries over out-of-range parts", () => {
  checkExpressionCases([
    ['{"$dateFromParts": {"year": 2017, "month": 14}}', "{}", '{"$date": "2018-02-01T00:00:00Z"}'],
    ['{"$dateFromParts": {"year": 2017, "day": 0}}', "{}", '{"$date": "2016-12-31T00:00:00Z"}'],
    [
      '{"$dateFromParts": {"year": 2017, "month": 6, "day": 19, "hour": 15, "timezone": "-0320"}}',
      "{}",
      '{"$date": "2017-06-19T18:20:00Z"}',
    ],
    ['{"$dateFromParts": {"year": 2017, "month": null}}', "{}", "null"],
    [
      '{"$dateFromParts": {"year": 10000}}',
      "{}",
      "40523 'year' must evaluate to an integer in the range 1 to 9999, found 10000",
    ],
    [
      '{"$dateFromParts": {"year": 2017, "isoWeek": 3}}',
      "{}",
      "40489 $dateFromParts does not allow mixing natural dates with ISO dates",
    ],
    [
      '{"$dateFromParts": {}}',
      "{}",
      "40516 $dateFromParts requires either 'year' or 'isoWeekYear' to be present",
    ],
  ]);
});
