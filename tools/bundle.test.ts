import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { licenseTexts } from "./bundle.ts";
import { filesUnder, projectRoot } from "./source-tree.ts";

test("the bundle has no require() of its own, and its licenses with it", () => {
  for (const file of filesUnder("dist/lib", ".js")) {
    assert.doesNotMatch(readFileSync(join(projectRoot, file), "utf8"), /\bimport\.meta\b/, file);
  }
  const texts = readFileSync(join(projectRoot, "dist/lib/LICENSES.txt"), "utf8");
  assert.match(texts, /^@grpc\/grpc-js \S+ \(Apache-2\.0\)$/m);
});

test("licenseTexts() has each package once", () => {
  const inputs = ["src/index.ts", "node_modules/lmdb/open.js", "node_modules/lmdb/read.js"];
  assert.equal(licenseTexts(projectRoot, inputs).match(/^lmdb \S+ \(MIT\)$/gm)?.length, 1);
});

test("an error in the program tells the line of its source", () => {
  const args = ["--enable-source-maps", "--input-type=module", "-e"];
  const program = `
    const { open } = await import("./dist/lib/index.js");
    await open("").catch((error) => console.log(error.stack));
  `;
  const { stdout } = spawnSync(process.execPath, [...args, program], {
    cwd: projectRoot,
    encoding: "utf8",
  });
  assert.match(stdout, /\/src\/engine\/open\.ts:\d+:\d+/);
});

test("nothing but the start of tracing loads OpenTelemetry's SDK", () => {
  const files = new Set(["dist/src/cli/main.js", "dist/lib/index.js"]);
  for (const file of files) {
    const code = readFileSync(join(projectRoot, file), "utf8");
    assert.ok(!/^\/\/ node_modules\/@opentelemetry\/(?!api\/)/m.test(code), file);
    for (const [, name = ""] of code.matchAll(/(?:from |import ?\(?)"\.[./\w]*\/([^/"]+\.js)"/g)) {
      if (!name.startsWith("start-sdk-")) files.add(`dist/lib/${name}`);
    }
  }
  assert.ok(files.size > 20);
});

test("the declarations need no package of OpenTelemetry", () => {
  for (const file of filesUnder("dist/types", ".d.ts")) {
    assert.doesNotMatch(readFileSync(join(projectRoot, file), "utf8"), /"@opentelemetry\//, file);
  }
});
