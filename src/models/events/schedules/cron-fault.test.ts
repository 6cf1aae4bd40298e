import assert from "node:assert/strict";
import { test } from "node:test";
import { explainCronError } from "./cron-fault.ts";

const faults: readonly (readonly [line: string, fault: string])[] = [
  ["", "Number of fields is 0"],
  ["* * * *", "Number of fields is 4"],
  ["0 0 12 * * ? *", "Number of fields is 7"],
  ["30 6", "Number of fields is 2"],
  ["6:30", "Number of fields is 1"],
  ["nonsense", "Number of fields is 1"],
  ["TZ=Europe/Berlin 0 9 * * *", "Pass the time zone in timeZone"],
  ["@dialy", 'Did you mean "@daily"?'],
  ["daily", 'Did you mean "@daily"?'],
  ["@Minutely", 'Did you mean "* * * * *"?'],
  ["@weekday", 'Did you mean "0 0 * * MON-FRI"?'],
  ["@reboot", "Publish an event when your program starts instead"],
  ["60 * * * *", "Minute must be 0 to 59, not 60"],
  ["60 * * * * *", "Second must be 0 to 59, not 60"],
  ["0 24 * * *", "Hour must be 0 to 23, not 24"],
  ["0 9 0 * *", "Day of the month must be 1 to 31, not 0"],
  ["0 9 * 1-13 *", "Month must be 1 to 12, not 13"],
  ["0 9 * * 8", "Weekday must be 0 to 7, not 8"],
  ["0 9 * * MOM", "Weekday must be 0 to 7 or SUN to SAT, not MOM: did you mean MON?"],
  ["0 9 * * monday", "Weekday must be 0 to 7 or SUN to SAT, not monday: did you mean MON?"],
  ["0 9 1 april *", "Month must be 1 to 12 or JAN to DEC, not april: did you mean APR?"],
  ["H * * * *", "Minute must be 0 to 59, not H"],
  ["1.5 * * * *", "Minute cannot be 1.5"],
  ["0 9 +1 * MON", "Day of the month cannot be +1"],
  ["0 9 * * MON–FRI", "Weekday cannot be MON–FRI"],
  ["0 9 * * MON,", "Weekday has a comma too many"],
  ["5/15 * * * *", "A step needs a range: write 5-59/15"],
  ["*/0 * * * *", "Minute can step by 1 to 60, not 0"],
  ["*/90 * * * *", "Minute can step by 1 to 60, not 90: write @every 90m"],
  ["0 */36 * * *", "Hour can step by 1 to 24, not 36: write @every 36h"],
  ["0 22-2 * * *", "A range must be ascending: write 22-23,0-2"],
  ["0 9 * * FRI-MON", "A range must be ascending: write FRI-SAT,SUN-MON"],
  ["0 9 * DEC-JAN *", "A range must be ascending: write DEC,JAN"],
  ["0 9 L * 6-1", "A range must be ascending: write 6,0-1"],
];

test("explainCronError() names the first field that is wrong, and the right spelling", () => {
  for (const [line, fault] of faults) assert.equal(explainCronError(line), fault, line);
});

test("explainCronError() finds no error in lines that croner accepts", () => {
  const lines = [
    "*/5 * * * *",
    "*/60 */24 ? * *",
    "0 9-17/2 LW,15W JAN,feb-Apr +FRI#2",
    "0 0 L * FRIL,5L,SAT-SUN,7",
  ];
  for (const line of lines) assert.equal(explainCronError(line), undefined, line);
});
