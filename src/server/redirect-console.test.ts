import assert from "node:assert/strict";
import { test } from "node:test";
import { redirectConsoleToLog } from "./redirect-console.ts";

test("redirectConsoleToLog() turns each console call into one log message", () => {
  const told: string[] = [];
  const tell = (level: string) => (_details: object, text: string) => {
    told.push(`${level} ${text.split("\n")[0]}`);
  };
  const log = { info: tell("info"), warn: tell("warn"), error: tell("error") };
  const target = Object.assign({}, console);
  redirectConsoleToLog(log, target);
  target.error(new Error("Input/output error"));
  target.warn("%s left", 3);
  target.log("a", { b: 1 });
  assert.deepEqual(told, ["error Error: Input/output error", "warn 3 left", "info a { b: 1 }"]);
});
