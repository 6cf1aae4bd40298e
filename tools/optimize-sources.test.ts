import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { optimizeModule } from "./optimize-sources.ts";
import { filesUnder, projectRoot } from "./source-tree.ts";

const optimized = async (source: string) => (await optimizeModule("a.ts", source)).contents;

test("optimizeModule() adds an empty spread before a leading spread with more properties", async () => {
  assert.equal(await optimized("f({ ...a, b })"), "f({ ...null, ...a, b })");
  assert.equal(
    await optimized("f('µ😀', {\n  ...f({ ...a, ...b }), c })"),
    "f('µ😀', { ...null,\n  ...f({ ...null, ...a, ...b }), c })",
  );
});

test("optimizeModule() leaves strings, patterns, other literals and other constants alone", async () => {
  const sources = [
    "f({ ...a }, { b, ...a }, [...a, b])",
    "({ ...rest[0] } = a)",
    "f('{ ...a, b }', `{ ...a, b }`, /{ ...a, b }/) // { ...a, b }",
    "const A = other + 1;\nconst B = f(1);\nconst C = 2 ** 60;\nconst D = -0;",
    "let a = 1; const B = 1, C = f(); const D = 2; export { D };",
    "/*\nconst A = 1;\n*/\nfunction f() {\nconst B = 1;\n}",
  ];
  for (const source of sources) assert.equal(await optimized(source), source);
});

test("optimizeModule() inlines integer constants without changing the module's exports", async () => {
  const source = [
    "// One ` in a comment.",
    "const A: number = 0x10;",
    "export const B = -(1 + 1) *\n  A;",
    "const BIG = 1n << 70n;",
    "const text = `\nconst C = 3;\nA`;",
    "const shadowed = (A: number) => A + 1;",
    "export const result = { A, square: B ** 2, BIG, text, inner: shadowed(1), own: { B: 7 }.B };",
  ].join("\n");
  const code = await optimized(source);
  assert.doesNotMatch(code, /const [AB] =/);
  const { B, result } = await import(`data:text/javascript,${encodeURIComponent(code)}`);
  assert.equal(B, -32);
  const text = "\nconst C = 3;\nA";
  assert.deepEqual(result, { A: 16, square: 1024, BIG: 1n << 70n, text, inner: 2, own: 7 });
});

test("optimizeModule() names a file that it cannot parse", async () => {
  await assert.rejects(optimized("const = 1"), /Cannot parse a\.ts: /);
});

test("the bundler keeps the empty spreads in the library and in the program", () => {
  for (const files of [filesUnder("dist/lib", ".js"), ["dist/lib/cronosdb.cjs"]]) {
    const code = files.map((file) => readFileSync(join(projectRoot, file), "utf8")).join("");
    assert.ok(code.includes("{ ...null, ..."));
  }
});
