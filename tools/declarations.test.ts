import assert from "node:assert/strict";
import { test } from "node:test";
import { publicDeclarations } from "./declarations.ts";

const files: Readonly<Record<string, string>> = {
  "index.d.ts": [
    'import type { Api } from "./a/api.js";',
    'export type { Api, } from "./a/api.js";',
    "/** One. */",
    "export declare function open(path: 1): Api;",
    "/** Two. */",
    "export declare function open(path: 2): Api;",
  ].join("\n"),
  "a/api.d.ts": [
    "/** The file. */",
    'type Options = {\n    readonly Hidden: "Unused";\n};',
    "/** An interface. */",
    "export interface Api {\n    /** Not Unused. */\n    get(options: Options): Promise<void>;\n}",
    "export interface Unused {\n}",
  ].join("\n"),
};

test("publicDeclarations() follows the types that exports use, and no others", () => {
  const found = publicDeclarations((file) => files[file] ?? "", "index.d.ts");
  assert.deepEqual(
    found.map(({ name, isExported, uses }) => [name, isExported, uses]),
    [
      ["open", true, ["Api"]],
      ["Api", true, ["Options"]],
      ["Options", false, []],
    ],
  );
  assert.match(found[0]?.code ?? "", /One[^]*path: 1[^]*Two[^]*path: 2/);
  assert.equal(found[1]?.comment, "/** An interface. */");
});
