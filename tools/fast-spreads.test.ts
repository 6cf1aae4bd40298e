import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { emptySpread, withEmptySpreads } from "./fast-spreads.ts";
import { filesUnder, projectRoot } from "./source-tree.ts";

test("withEmptySpreads() changes literals that begin with a spread and go on", () => {
  assert.equal(withEmptySpreads("f({ ...a, b })"), "f({ ...(null), ...a, b })");
  assert.equal(withEmptySpreads("{\n  ...f(a),\n}"), "{ ...(null),\n  ...f(a),\n}");
  const others = ["{ ...this.#all }", "{ b, ...a }", "const { ...rest } = a", "[...a, b]"];
  for (const source of others) assert.equal(withEmptySpreads(source), source);
});

test("the bundle has the empty spreads, and none of them is in a text", () => {
  const files = [...filesUnder("dist/lib", ".js"), "dist/lib/cronosdb.cjs"];
  const code = files.map((file) => readFileSync(join(projectRoot, file), "utf8")).join("");
  assert.ok(code.includes("{ ...null, ..."));
  assert.ok(!code.includes(emptySpread));
});
