import assert from "node:assert/strict";
import { test } from "node:test";
import { checkReferences } from "./check-references.ts";

const page = "# A page\n\n## The `second` part\n";
const cases: readonly (readonly [what: string, texts: Record<string, string>, fault?: string])[] = [
  [
    "a file in a comment",
    {
      "tools/run-bench.ts": "",
      "src/d.ts": "/** See run-bench.ts and tools/run-bench.ts. */",
    },
  ],
  ["a file that is gone", { "src/d.ts": "// See src/log/bc.ts" }, "names src/log/bc.ts"],
  ["an example", { "src/d.ts": "/** Such as `src/a.ts`. */" }],
  ["a name in code", { "src/d.ts": 'open("bc.ts");' }],
  ["a link", { "docs/a.md": "[b](b.md#the-second-part) [top](#here)\n# Here", "docs/b.md": page }],
  ["a link to a folder", { "a.md": "[b](docs/)", "docs/b.md": page }],
  ["a link to nothing", { "docs/a.md": "[b](c.md)" }, "names c.md"],
  ["a heading that is gone", { "docs/a.md": "[b](b.md#first)", "docs/b.md": page }, "b.md#first"],
  ["a link to elsewhere", { "a.md": "[b](https://example.org/c.md)" }],
  ["a file in a page", { "a.md": "`src/log/bc.ts`" }, "names src/log/bc.ts"],
  ["an example in a page", { "a.md": "```\n[b](c.md)\n```\n" }],
];

for (const [what, texts, fault] of cases) {
  test(`checkReferences() ${fault === undefined ? "allows" : "refuses"} ${what}`, () => {
    const faults = checkReferences(new Map(Object.entries(texts)));
    assert.equal(faults.length, fault === undefined ? 0 : 1, faults.join("\n"));
    if (fault !== undefined) assert.ok(faults[0]?.includes(fault), faults[0]);
  });
}
