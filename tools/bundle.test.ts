import assert from "node:assert/strict";
import { isAscii } from "node:buffer";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { asAscii } from "./bundle.ts";
import { filesUnder, projectRoot } from "./source-tree.ts";

test("the bundle has no require() of its own, and its licenses with it", () => {
  for (const file of filesUnder("dist/lib", ".js")) {
    assert.doesNotMatch(readFileSync(join(projectRoot, file), "utf8"), /\bimport\.meta\b/, file);
  }
  const texts = readFileSync(join(projectRoot, "dist/lib/LICENSES.txt"), "utf8");
  assert.match(texts, /^@grpc\/grpc-js \S+ \(Apache-2\.0\)$/m);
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
  assert.match(stdout, /\/src\/engine\/open\/open\.ts:\d+:\d+/);
});

test("an error in the server has the line of its source, if source maps are enabled", () => {
  const fault = "data:text/javascript,process.stdout.on = () => { throw new Error('fault') }";
  const args = ["--enable-source-maps", "--import", fault, "bin/cronosdb.js", "--version"];
  const { stderr } = spawnSync(process.execPath, args, { cwd: projectRoot, encoding: "utf8" });
  assert.match(stderr, /\/src\/cli\/program\.ts:\d+:\d+/);
});

test("the library does not contain OpenTelemetry's SDK", () => {
  const files = filesUnder("dist/lib", ".js");
  for (const file of files) {
    const code = readFileSync(join(projectRoot, file), "utf8");
    assert.ok(!/^\/\/ node_modules\/@opentelemetry\/(?!api\/)/m.test(code), file);
  }
  assert.ok(files.length > 3);
});

test("importing the library loads few files, and no code of the server", () => {
  const loaded = new Set(["index.js"]);
  for (const file of loaded) {
    const code = readFileSync(join(projectRoot, "dist/lib", file), "utf8");
    assert.ok(!/^\/\/ (?:src\/server|node_modules\/(?:fastify|@grpc))\//m.test(code), file);
    for (const [, next = ""] of code.matchAll(/(?:from|import) "\.\/(.+)";$/gm)) loaded.add(next);
  }
  assert.ok(loaded.size > 1 && loaded.size <= 16, `${loaded.size} files`);
});

test("in the program, nothing but the start of tracing loads OpenTelemetry's SDK", () => {
  const code = readFileSync(join(projectRoot, "dist/lib/cronosdb.cjs"), "utf8");
  // The bundle wraps each module in a function, init_NAME, that runs it on the first call.
  assert.deepEqual(code.match(/.{4}init_start_sdk\(\)/g), ["=> (init_start_sdk()"]);
  const users = filesUnder("src", ".ts").filter((file) => {
    const source = readFileSync(join(projectRoot, file), "utf8");
    const importsSdk = /^import (?!type).*"@opentelemetry\/(?!api")/m.test(source);
    return importsSdk && !file.endsWith(".test.ts");
  });
  assert.deepEqual(users, ["src/server/tracing/start-sdk.ts"]);
});

test("asAscii() keeps the meaning of code, or refuses it", () => {
  assert.equal(asAscii("/µ😀/u // …"), String.raw`/\u00b5\ud83d\ude00/u // \u2026`);
  assert.throws(() => asAscii("String.raw`\nµ`"), /Use only ASCII in a raw template/);
  assert.ok(isAscii(readFileSync(join(projectRoot, "dist/lib/cronosdb.cjs"))));
});

test("the declarations need no package of OpenTelemetry", () => {
  for (const file of filesUnder("dist/types", ".d.ts")) {
    assert.doesNotMatch(readFileSync(join(projectRoot, file), "utf8"), /"@opentelemetry\//, file);
  }
});
