import assert from "node:assert/strict";
import { join, posix } from "node:path";
import { test } from "node:test";
import { compiledTypesFolder, declarationsOf, importsOf } from "./package-types.ts";
import { projectRoot } from "./source-tree.ts";

const declarations = declarationsOf(join(projectRoot, compiledTypesFolder), "index.d.ts");

test("declarationsOf() returns all required declaration files, in a form that old compilers accept", () => {
  const names = [...declarations.values()].flatMap(importsOf);
  assert.ok(names.includes("./base/errors.js"));
  assert.deepEqual(
    names.filter((name) => name.endsWith(".ts")),
    [],
  );
  assert.ok(declarations.has("base/errors.d.ts"));
  assert.equal(declarations.has("server/server.d.ts"), false);
});

test("the library's declarations need no package", () => {
  const names = [...declarations.values()].flatMap(importsOf);
  assert.deepEqual(
    names.filter((name) => !/^(?:\.|node:)/.test(name)),
    [],
  );
});

/** Follows re-exports to the file that declares the name. */
function isDocumented(name: string, file: string): boolean {
  const text = declarations.get(posix.normalize(file.replace(/\.js$/, ".d.ts"))) ?? "";
  const kind = "(?:declare )?(?:interface|type|class|function|const)";
  if (new RegExp(`\\*/\\nexport ${kind} ${name}\\b`).test(text)) return true;
  const source = new RegExp(`\\{.*\\b${name}\\b.*\\} from "(.+)"`).exec(text)?.[1];
  return source !== undefined && isDocumented(name, posix.join(posix.dirname(file), source));
}

test("every export of the library has a doc comment", () => {
  const index = declarations.get("index.d.ts") ?? "";
  const missing: string[] = [];
  const exported = index.matchAll(/^export (?:type )?\{(.+)\} from "(.+)"/gm);
  for (const [, names = "", file = ""] of exported) {
    for (const name of names
      .split(",")
      .map((each) => each.trim())
      .filter((each) => each !== "")) {
      if (!isDocumented(name, file)) missing.push(name);
    }
  }
  assert.deepEqual(missing, []);
  assert.ok(index.includes("WorkOptions"));
});
