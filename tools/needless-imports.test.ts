import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutNeedlessImports } from "./needless-imports.ts";

function output(now: readonly string[], later: readonly string[] = []) {
  const imports = [
    ...now.map((name) => ({ path: `lib/${name}.js`, kind: "import-statement" as const })),
    ...later.map((name) => ({ path: `lib/${name}.js`, kind: "dynamic-import" as const })),
  ];
  return { imports, bytes: 0, inputs: {}, exports: [] };
}

test("withoutNeedlessImports() removes imports of files that other static imports load", () => {
  const outputs = {
    "cli/main.js": output(["a", "b", "c", "d"]),
    "lib/a.js": output(["b"], ["d"]),
    "lib/b.js": output(["c"]),
  };
  const lines = ["a", "b", "c", "d"].map((name) => `import "../lib/${name}.js";`);
  const text = withoutNeedlessImports("cli/main.js", lines.join("\n"), outputs);
  assert.deepEqual(text.split("\n"), [lines[0], "", "", lines[3]]);
});
