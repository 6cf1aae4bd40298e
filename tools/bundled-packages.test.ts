import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { bundledComponents } from "./bundled-packages.ts";
import { projectRoot } from "./source-tree.ts";

const read = (file: string) => readFileSync(join(projectRoot, file), "utf8");

test("the SBOM has each package of the program and the console once, with its version", () => {
  const components = bundledComponents(projectRoot);
  const purls = components.map(({ purl }) => purl);
  assert.equal(new Set(purls).size, purls.length);
  const { version } = JSON.parse(read("node_modules/@grpc/grpc-js/package.json"));
  assert.ok(purls.includes(`pkg:npm/%40grpc/grpc-js@${version}`));

  // esbuild begins each module with a comment that has its path.
  const comment = /^\/\/ .*node_modules\/(@.+?\/.+?|.+?)\//gm;
  const inCode = read("dist/lib/cronosdb.cjs").matchAll(comment);
  const expected = new Set(["preact", "uplot", ...Array.from(inCode, ([, name]) => name)]);
  assert.ok(expected.size > 50);
  for (const { name } of components) expected.delete(name);
  assert.deepEqual([...expected], []);
});

test("the licenses have each package once", () => {
  assert.equal(read("dist/lib/LICENSES.txt").match(/^fastify \S+ \(MIT\)$/gm)?.length, 1);
  assert.equal(read("dist/console/LICENSES.txt").match(/^preact \S+ \(MIT\)$/gm)?.length, 1);
});
