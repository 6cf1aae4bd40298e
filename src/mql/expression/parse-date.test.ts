import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDate } from "./parse-date.ts";
import { timeZoneOf } from "./time-zone.ts";

test("parseDate() parses common date notations", () => {
  const cases = [
    ["2017-07-04", "2017-07-04T00:00:00.000Z"],
    ["2024-02-29T23:59:59Z", "2024-02-29T23:59:59.000Z"],
    ["2017-07-04T11:56:02Z", "2017-07-04T11:56:02.000Z"],
    ["2017-07-04T11:56:02.81Z", "2017-07-04T11:56:02.810Z"],
    ["2017-07-04T11:56.02", "2017-07-04T11:56:02.000Z"],
    ["2017-07-04T11:56.02.813", "2017-07-04T11:56:02.813Z"],
    ["2017-07-04 11:56:02", "2017-07-04T11:56:02.000Z"],
    ["20170704T115602Z", "2017-07-04T11:56:02.000Z"],
    ["2017-07-14T12:02:44.771 GMT", "2017-07-14T12:02:44.771Z"],
    ["2017-07-14T12:02:44.771 GMT+02", "2017-07-14T10:02:44.771Z"],
    ["2017-07-14T12:02:44.771+0330", "2017-07-14T08:32:44.771Z"],
    ["2017-07-14T12:02:44.771 CEST", "2017-07-14T10:02:44.771Z"],
    ["2017-07-14T12:02:44.771 PDT", "2017-07-14T19:02:44.771Z"],
    ["2017-07-14T12:02:44.771 A", "2017-07-14T11:02:44.771Z"],
    ["2017-07-14T12:02:44.771 L", "2017-07-14T01:02:44.771Z"],
    ["2017-07-14T12:02:44.771 P", "2017-07-14T15:02:44.771Z"],
    ["July 4th, 2017", "2017-07-04T00:00:00.000Z"],
    ["July 4th, 2017 12:39:30 BST", "2017-07-04T11:39:30.000Z"],
    ["July 4th, 2017 11am", "2017-07-04T11:00:00.000Z"],
    ["July 4th, 2017 12pm", "2017-07-04T12:00:00.000Z"],
    ["7/4/17", "2017-07-04T00:00:00.000Z"],
    ["04-07-2017", "2017-07-04T00:00:00.000Z"],
    ["2017-Jul-04 noon", "2017-07-04T12:00:00.000Z"],
    ["2017-07-04 12:48:07 GMT+0545", "2017-07-04T07:03:07.000Z"],
    ["Tue, 04 Jul 2017 12:48:07 GMT", "2017-07-04T12:48:07.000Z"],
  ] as const;
  for (const [text, expected] of cases) {
    assert.equal(new Date(parseDate(text)).toISOString(), expected, text);
  }
});

test("parseDate() follows an explicit format", () => {
  const cases = [
    ["05 12 1988", "%d %m %Y", "1988-12-05T00:00:00.000Z"],
    ["1992 % 04 % 26", "%Y %% %m %% %d", "1992-04-26T00:00:00.000Z"],
    ["4/26/1992:+0445", "%m/%d/%Y:%z", "1992-04-25T19:15:00.000Z"],
    ["4/26/1992:+285", "%m/%d/%Y:%Z", "1992-04-25T19:15:00.000Z"],
    ["2017-07-14T12:02:44.771 CEST", "%Y-%m-%dT%H:%M:%S.%L%z", "2017-07-14T10:02:44.771Z"],
    ["2017", "%G", "2017-01-02T00:00:00.000Z"],
    ["2017, Week 53", "%G, Week %V", "2018-01-01T00:00:00.000Z"],
    ["53.7.2017", "%V.%u.%G", "2018-01-07T00:00:00.000Z"],
    ["1.1.1", "%V.%u.%G", "0001-01-01T00:00:00.000Z"],
    ["2024-060", "%Y-%j", "2024-02-29T00:00:00.000Z"],
    ["3 March 2020", "%d %B %Y", "2020-03-03T00:00:00.000Z"],
  ] as const;
  for (const [text, format, expected] of cases) {
    assert.equal(new Date(parseDate(text, { format })).toISOString(), expected, text);
  }
});

test("parseDate() reports why a string is invalid", () => {
  const berlin = timeZoneOf("Europe/Berlin");
  const cases = [
    ["July 4th", {}, /an incomplete date\/time string has been found/],
    ["12:50:53", {}, /an incomplete date\/time string has been found/],
    [
      "2017, 12:50:53",
      {},
      /Error parsing date string '2017, 12:50:53'; 0: Unexpected character '2'/,
    ],
    ["2023-02-29", {}, /The parsed date was invalid/],
    ["Feb 30, 2024", {}, /The parsed date was invalid/],
    ["31.04.2024", { format: "%d.%m.%Y" }, /The parsed date was invalid/],
    ["2024-01-01T24:30:00Z", {}, /The parsed time was invalid/],
    ["2024-01-01T23:59:60Z", {}, /The parsed time was invalid/],
    ["60.Monday1770/06:59", {}, /Error parsing date string/],
    ["2017-07-12T22:23:55 Europe/Amsterdam", {}, /Error parsing date string/],
    ["2017-07-12T22:23:55Z", { zone: berlin }, /together with a timezone argument/],
    ["2018-01", { format: "%Y-%m-%d" }, /Data missing/],
    ["2018-01", { format: "%Y" }, /Trailing data/],
    ["1992-26-04", { format: "Y-d-m" }, /Format literal not found/],
    ["1992", { format: "%n" }, /Invalid format character '%n'/],
    ["ISO Day 6", { format: "ISO Day %u" }, /The parsed date was invalid/],
    ["12/31/2018", { format: "%m/%d/%G" }, /Mixing of ISO dates with natural dates/],
    ["x".repeat(5000), {}, /longer than 1000 characters/],
  ] as const;
  for (const [text, options, expected] of cases) {
    assert.throws(() => parseDate(text, options), expected, text);
  }
});
