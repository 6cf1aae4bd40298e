import assert from "node:assert/strict";
import { test } from "node:test";
import { BsonDate, ObjectId, Timestamp } from "../../bson/types.ts";
import {
  parseDateArgument,
  unixMsOfValue,
  parseUnitArgument,
  parseWeekdayArgument,
} from "./date-arguments.ts";

test("unixMsOfValue() accepts dates, timestamps and ObjectIds", () => {
  assert.equal(unixMsOfValue(new BsonDate(5)), 5);
  assert.equal(unixMsOfValue(new Timestamp(7, 1)), 7000);
  assert.equal(
    unixMsOfValue(new ObjectId("507c7f79bcf86cd7994f6c0e")),
    Date.UTC(2012, 9, 15, 21, 26, 17),
  );
  // The seconds of an ObjectId are signed.
  assert.equal(unixMsOfValue(new ObjectId("ffffffff0000000000000000")), -1000);
  assert.equal(unixMsOfValue("2024-01-01"), undefined);
  assert.throws(() => unixMsOfValue(new BsonDate(9e15)), /outside of the supported range/);
  assert.throws(() => parseDateArgument("x"), /can't convert from BSON type string to Date/);
});

test("names of units and weekdays", () => {
  assert.equal(parseUnitArgument("week", "$dateDiff"), "week");
  assert.throws(
    () => parseUnitArgument("Week", "$dateDiff"),
    /cannot be recognized as a time unit: Week/,
  );
  assert.equal(parseWeekdayArgument("SUN", "$dateDiff"), 0);
  assert.equal(parseWeekdayArgument("friday", "$dateDiff"), 5);
  assert.throws(() => parseWeekdayArgument("fr", "$dateDiff"), /cannot be recognized as a day/);
});
