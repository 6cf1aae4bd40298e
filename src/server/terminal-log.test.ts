import assert from "node:assert/strict";
import { test } from "node:test";
import { pino } from "pino";
import { formatLogForTerminal } from "./terminal-log.ts";

const head = { level: 40, time: 1767225600000, pid: 7, hostname: "h" };

const cases = [
  [{ ...head, msg: "Stopped" }, "2026-01-01T00:00:00.000Z  WARN   Stopped\n"],
  [
    { ...head, level: 30, file: "a", text: "two words", count: 2, msg: "Read" },
    '2026-01-01T00:00:00.000Z  INFO   Read  file=a text="two words" count=2\n',
  ],
] as const;

for (const [message, expected] of cases) {
  test(`formatLogForTerminal() shows ${JSON.stringify(message.msg)} with its time and fields`, () => {
    assert.equal(formatLogForTerminal(`${JSON.stringify(message)}\n`), expected);
  });
}

test("formatLogForTerminal() shows an error's stack trace", () => {
  const lines: string[] = [];
  const log = pino({}, { write: (line) => void lines.push(formatLogForTerminal(line)) });
  log.error({ err: new Error("Broken") }, "A call failed");
  assert.match(lines.join(""), /^\S+Z {2}ERROR {2}A call failed\n {4}Error: Broken\n {8}at /);
});

test("formatLogForTerminal() leaves other lines alone", () => {
  for (const line of ["no JSON\n", "5\n", '{"a":1}\n'])
    assert.equal(formatLogForTerminal(line), line);
});
