import assert from "node:assert/strict";
import { test } from "node:test";
import { isCronosError } from "../../../base/errors.ts";
import { checkTimeZone } from "./time-zone.ts";

test("checkTimeZone() takes the names of the IANA database, in any case", () => {
  const names = [
    "UTC",
    "utc",
    "GMT",
    "CET",
    "EST",
    "GB",
    "Europe/Berlin",
    "europe/berlin",
    "Etc/GMT+5",
    "America/Argentina/Buenos_Aires",
    "US/Eastern",
  ];
  for (const name of names) checkTimeZone(name);
});

/** Each case is an invalid name and the suggested zone, if any. */
const wrongNames: readonly (readonly [name: unknown, meant?: string])[] = [
  ["Berlin", "Europe/Berlin"],
  [" Europe/Berlin", "Europe/Berlin"],
  ["Europe/Berln", "Europe/Berlin"],
  ["new york", "America/New_York"],
  ["America/NewYork", "America/New_York"],
  ["CEST", "CET"],
  ["PST", "America/Los_Angeles"],
  ["BST", "Asia/Dhaka"],
  ["+02:00", "Etc/GMT-2"],
  ["GMT+2", "Etc/GMT-2"],
  ["UTC-5", "Etc/GMT+5"],
  ["UTC+0", "UTC"],
  ["Z", "UTC"],
  ["+05:30"],
  ["UTC+15"],
  ["local"],
  ["Mars/Phobos"],
  ["Asia/Mumbai"],
  [""],
  ["x".repeat(9999)],
  [undefined],
  [7],
];

test("checkTimeZone() rejects other names, and suggests the zone that was probably meant", () => {
  for (const [name, meant] of wrongNames) {
    assert.throws(
      () => checkTimeZone(name),
      (error) => {
        assert.ok(isCronosError(error, "INVALID_ARGUMENT"));
        assert.match(error.message, /^timeZone must be a time zone of the IANA .* or UTC: got /);
        assert.equal(/Did you mean "(.*)"\?$/.exec(error.message)?.[1], meant, error.message);
        assert.deepEqual(error.details, { field: "timeZone", value: name });
        return true;
      },
    );
  }
});
