/** Tests the packed npm package, both imported directly and bundled into an application. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import { build } from "esbuild";
import { productVersion } from "../../src/base/product-version.ts";
import { filesUnder, projectRoot } from "../../tools/source-tree.ts";
import { ServerProcess } from "../support/server-process.ts";

const folder = mkdtempSync(join(tmpdir(), "cronosdb-installed-"));
const installed = join(folder, "node_modules/cronosdb");
let server: ServerProcess;

before(async () => {
  // To avoid the registry, the only dependency, lmdb, is taken from the project.
  run("npm", ["pack", "--ignore-scripts", "--pack-destination", folder], projectRoot);
  mkdirSync(installed, { recursive: true });
  const packed = `cronosdb-${productVersion}.tgz`;
  run("tar", ["xzf", packed, "-C", installed, "--strip-components=1"], folder);
  symlinkSync(join(projectRoot, "node_modules/lmdb"), join(folder, "node_modules/lmdb"));
  const program = join(installed, "bin/cronosdb.js");
  server = await ServerProcess.start(join(folder, "served"), [], { program });
});

after(async () => {
  await server.stop();
  rmSync(folder, { recursive: true });
});

function run(command: string, args: readonly string[], cwd: string): string {
  const { status, stdout, stderr } = spawnSync(command, args, { cwd, encoding: "utf8" });
  assert.equal(status, 0, stderr);
  return stdout;
}

const body = `
  const shared = await open(process.argv[2] + "-shared", { shared: true });
  for (const db of [await open(process.argv[2]), shared, await connect(process.argv[3])]) {
    await db.keys.set("a", "done");
    const value = await db.keys.get("a");
    await db.close();
    console.log(Buffer.from(value).toString());
  }
`;
const asModule = `import { connect, open } from "cronosdb";\n${body}`;
const asCommonJs = `const { connect, open } = require("cronosdb");\n(async () => {${body}})();`;
const imported = `import { connect, open } from "cronosdb";\n(async () => {${body}})();`;

/** Runs a program of the folder that opens a database and connects to the server. */
function runsIn(file: string, flags: readonly string[] = []): void {
  const directory = mkdtempSync(join(folder, "data-"));
  const output = run(
    process.execPath,
    [...flags, file, directory, server.ready.grpc ?? ""],
    folder,
  );
  assert.equal(output, "done\ndone\ndone\n");
}

test("the package can be loaded with import and with require", () => {
  writeFileSync(join(folder, "program.mjs"), asModule);
  runsIn("program.mjs");
  writeFileSync(join(folder, "program.cjs"), asCommonJs);
  runsIn("program.cjs");
});

test("require() shares the instance of import, and uses a copy where it cannot load that", () => {
  const same =
    'import("cronosdb").then(({ open }) => console.log(open === require("cronosdb").open))';
  assert.equal(run(process.execPath, ["-e", same], folder), "true\n");
  writeFileSync(join(folder, "copy.cjs"), asCommonJs);
  runsIn("copy.cjs", ["--no-experimental-require-module"]);
});

test("the package serves the console, and the process ends after close()", () => {
  const program = `
    import { open } from "cronosdb";
    const before = process.eventNames().map(String).join();
    const listen = { http: ":0", grpc: ":0", resp: ":0", mongo: ":0" };
    const db = await open("listening", { listen });
    const isUnchanged = process.eventNames().map(String).join() === before;
    const page = await fetch("http://" + db.addresses.http + "/console/");
    console.log(page.status, (await page.text()).includes("<html"), isUnchanged);
    await db.close();
  `;
  writeFileSync(join(folder, "listening.mjs"), program);
  assert.equal(run(process.execPath, ["listening.mjs"], folder), "200 true true\n");
});

for (const format of ["esm", "cjs"] as const) {
  test(`the package works inside a bundle (${format})`, async () => {
    const entry = join(folder, `entry-${format}.mjs`);
    const outfile = join(folder, format, format === "esm" ? "bundle.mjs" : "bundle.cjs");
    writeFileSync(entry, imported);
    const { warnings } = await build({
      entryPoints: [entry],
      outfile,
      format,
      bundle: true,
      minify: true,
      platform: "node",
      external: ["lmdb"],
    });
    assert.deepEqual(warnings, []);
    runsIn(outfile);
  });
}

test("links in the packed pages lead to packed files", () => {
  for (const page of filesUnder(".", ".md", installed)) {
    const text = readFileSync(join(installed, page), "utf8").replaceAll(/^```[^]*?^```/gm, "");
    for (const [, link = ""] of text.matchAll(/\]\(([^)\s#]+)(?:#[^)]*)?\)/g)) {
      if (/^\w+:/.test(link)) continue;
      assert.ok(existsSync(join(installed, dirname(page), link)), `${page}: ${link}`);
    }
  }
});

test("an unbuilt copy of the package reports that it must be built", () => {
  const directory = mkdtempSync(join(folder, "unbuilt-"));
  mkdirSync(join(directory, "bin"));
  copyFileSync(join(installed, "bin/cronosdb.js"), join(directory, "bin/cronosdb.mjs"));
  const program = join(directory, "bin/cronosdb.mjs");
  const { status, stderr } = spawnSync(process.execPath, [program, "serve"], { encoding: "utf8" });
  assert.match(stderr, /^cronosdb: This copy is not built: .*npm run build\n$/);
  assert.equal(status, 1);
});
