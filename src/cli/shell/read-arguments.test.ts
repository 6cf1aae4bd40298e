import assert from "node:assert/strict";
import { test } from "node:test";
import { readArguments } from "./read-arguments.ts";
import { classifyLine } from "./statement.ts";
import { tokenize } from "./tokens.ts";
import { ShellTimeZone } from "./zone.ts";

const moment = { now: Date.parse("2030-01-31T12:00:00Z"), zone: new ShellTimeZone("UTC") };

function read(line: string): Record<string, unknown> {
  const statement = classifyLine(line);
  assert.ok(statement.kind === "word", line);
  const { values, tags } = readArguments(statement.word, tokenize(statement.rest), moment);
  const texts = [...values].map(([name, value]) => [
    name,
    typeof value === "object" ? value.text : value,
  ]);
  return Object.fromEntries([...texts, ...[...tags].map(([name, value]) => [`#${name}`, value])]);
}

const cases = [
  [
    'publish t a in 1h 30m k="a b" {"a": 1}',
    { topic: "t", id: "a", in: 54e5, "#k": "a b", payload: '{"a": 1}' },
  ],
  ["publish t [1]", { topic: "t", payload: "[1]" }],
  ['publish in "at" "a=b"', { topic: "in", id: "at", payload: "a=b" }],
  [
    "publish t a at tomorrow 9 pm 7",
    { topic: "t", id: "a", at: Date.parse("2030-02-01T21:00Z"), payload: "7" },
  ],
  ["publish t payload --json id a=b", { topic: "t", payload: "--json", id: "a=b" }],
  ["dead by error", { by: "error" }],
  ["dead topic error g", { topic: "error", group: "g" }],
  ["find --limit=5 --from 2 hours ago --json", { limit: 5, from: moment.now - 72e5, json: true }],
  ["retry t rate 30/m", { topic: "t", rate: 0.5 }],
  ["task 7", { task: 7 }],
  ["task stop 7", { action: "stop", task: 7 }],
] as const;

for (const [line, expected] of cases) {
  test(`readArguments() reads ${line}`, () => assert.deepEqual(read(line), expected));
}

const mistakes = [
  ["show t", /^ID is missing: show TOPIC ID/],
  ["publish t a in", /^in needs a value: in DURATION$/],
  ["publish t a in 5", /^Invalid in "5": expected a duration/],
  ["publish t a at tomorrow 25:00", /^Invalid at "tomorrow 25:00": expected a time/],
  ["publish t a in 1h at 9:00", /^Specify either in or at/],
  ["retry t eror x", /^Unexpected "x" after retry: did you mean error instead of eror\?$/],
  ["cancel t a b", /^Unexpected "b" after cancel: see help cancel/],
  ['cancel t prefix ""', /^Invalid prefix "": expected at least one character$/],
  ["cancel t a=1 a=2", /^The tag a is given twice$/],
  ["cancel t a id b", /^id is given twice$/],
  ["cancel t a rate 0/s", /^Invalid rate/],
  ["cancel t a --yes=no", /^Flag --yes takes no value$/],
  ["find --limt=5", /^Unknown flag --limt: did you mean --limit\?$/],
  ["task stpo 7", /expected stop or pause or resume: did you mean stop\?$/],
  [String.raw`show t "\xff"`, /expected UTF-8$/],
] as const;

for (const [line, message] of mistakes) {
  test(`readArguments() refuses ${line}`, () => {
    assert.throws(() => read(line), { code: "INVALID_ARGUMENT", message });
  });
}
