import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { runIfOutdated } from "./build-stamps.ts";

function project(t: TestContext) {
  const root = mkdtempSync(join(tmpdir(), "build-stamps-"));
  t.after(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, "src"));
  const write = (file: string, text = ""): void => writeFileSync(join(root, file), text);
  write("src/a.ts");
  write("package.json");
  const step = {
    name: "step",
    inputs: ["src", "package.json"],
    outputs: ["out.js"],
    run: async () => write("out.js"),
  };
  return { root, write, step };
}

test("runIfOutdated() runs a step after each kind of change, and only then", async (t) => {
  const { root, write, step } = project(t);
  const changes = [
    () => {},
    () => write("src/a.ts", "changed"),
    () => write("src/b.ts"),
    () => rmSync(join(root, "src/b.ts")),
    () => write("package.json", "{}"),
    () => rmSync(join(root, "out.js")),
  ];
  for (const change of changes) {
    change();
    assert.equal(await runIfOutdated(root, step), true, String(change));
    assert.equal(await runIfOutdated(root, step), false, String(change));
  }
  write("src/a.test.ts");
  assert.equal(await runIfOutdated(root, step), false);
  assert.equal(await runIfOutdated(root, { ...step, readsTests: true }), true);
});

test("runIfOutdated() repeats a step that failed, or whose input changed meanwhile", async (t) => {
  const { root, write, step } = project(t);
  await runIfOutdated(root, { ...step, run: async () => write("src/a.ts", "edited") });
  assert.equal(await runIfOutdated(root, step), true);
  rmSync(join(root, "out.js"));
  const failing = { ...step, run: () => step.run().then(() => Promise.reject(new Error("half"))) };
  await assert.rejects(runIfOutdated(root, failing), /half/);
  assert.equal(await runIfOutdated(root, step), true);
});
