import assert from "node:assert/strict";
import { test } from "node:test";
import { withConstantsInlined } from "./inline-constants.ts";

test("withConstantsInlined() keeps the meaning of a module", async () => {
  const source = [
    "const A = 0x10;",
    "export const B = -2 * A;",
    "const BIG = 1n << 70n;",
    "const text = `\nconst C = 3;\nA`;",
    "const shadowed = (A: number) => A + 1;",
    "export const result = { A, square: B ** 2, BIG, text, inner: shadowed(1), own: { B: 7 }.B };",
  ].join("\n");
  const code = (await withConstantsInlined(source, "a.ts")) ?? assert.fail();
  assert.doesNotMatch(code, /const A =/);
  const { B, result } = await import(`data:text/javascript,${encodeURIComponent(code)}`);
  assert.equal(B, -32);
  const text = "\nconst C = 3;\nA";
  assert.deepEqual(result, { A: 16, square: 1024, BIG: 1n << 70n, text, inner: 2, own: 7 });
});

test("withConstantsInlined() leaves other constants alone", async () => {
  const source = "const A = other + 1;\nconst B = f(1);\nconst C = 2 ** 60;\nconst D = -0;";
  assert.equal(await withConstantsInlined(source, "a.ts"), undefined);
});
