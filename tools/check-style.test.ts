/** Tests every rule of check-style on small example files. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkStyle, styleWarnings } from "./check-style.ts";

const opening = "/** What it is. */\n";
const longSource = `${opening}export function a(): void {${"\n  a();".repeat(60)}\n}\n`;
const longTypes = `${opening}export interface A {\n${"  readonly a: string;\n".repeat(60)}}\n`;

/** Each case has files and a part of the expected error message, if an error is expected. */
const cases: readonly (readonly [rule: string, files: Record<string, string>, fault?: string])[] = [
  ["a short source", { "src/a.ts": `${opening}export const a = 1;\n` }],
  ["no opening comment", { "src/a.ts": "export const a = 1;\n" }, "does not open with a comment"],
  ["a test's opening", { "src/a.test.ts": "import assert;\n" }],
  ["a program's opening", { "src/cli/a.ts": `#!/usr/bin/env node\n${opening}` }],
  ["vague names", { "src/utils.ts": opening }, "name the file after"],
  ["paths of a machine", { "README.md": ["cd ", "work", "a"].join("/") }, "README.md:1"],
  ["a path that ends like it", { "README.md": ["data", "work", "a"].join("/") }],
  [
    "hosts in lock files",
    {
      "package-lock.json": ['"resolved": "', "https://a"].join(""),
    },
    ".npmrc",
  ],
  ["a sleep in a test", { "src/a.test.ts": "setTimeout(go, 5);\n" }, "src/a.test.ts:1: a real"],
  ["a long source untested", { "src/a.ts": longSource }, "no test beside it"],
  ["a long source tested", { "src/a.ts": longSource, "src/a.test.ts": opening }],
  ["a long source fuzzed", { "src/a.ts": longSource, "src/a.fuzz.test.ts": opening }],
  ["long comments", { "src/a.ts": `${"// Why.\n".repeat(60)}export function a(): void {}\n` }],
  ["long types", { "src/a.ts": longTypes }],
];

for (const [rule, files, fault] of cases) {
  test(`checkStyle() ${fault === undefined ? "allows" : "reports"} ${rule}`, () => {
    const texts = new Map(Object.entries(files));
    const faults = [...checkStyle(texts, {}), ...styleWarnings(texts, {})];
    assert.equal(faults.length, fault === undefined ? 0 : 1, faults.join("\n"));
    if (fault !== undefined) assert.ok(faults[0]?.includes(fault), faults[0]);
  });
}

test("checkStyle() reports an exception that is no longer needed", () => {
  const files = new Map([["src/a.ts", longSource]]);
  for (const entry of ["src/a.ts", "src/"]) {
    assert.deepEqual(checkStyle(files, { [entry]: "reason" }), []);
    assert.deepEqual(styleWarnings(files, { [entry]: "reason" }), []);
    assert.equal(checkStyle(new Map(), { [entry]: "reason" }).length, 1);
  }
});
