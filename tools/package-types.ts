/**
 * Declarations of the library as it is installed: those that src/index.ts needs, with imports that
 * end in ".js", which old compilers know too.
 *
 *   dist/types/       for modules
 *   dist/types/cjs/   the same for programs that require() the library
 */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { runCompiler } from "./typescript-compiler.ts";

const typesFolder = "dist/types";
/** Where tsconfig.types.json has the compiler write. */
export const compiledTypesFolder = "dist/.declarations";
const imported = /(\bfrom |\bimport\()"([^"\s]+)"/g;

/** For libraries of TypeScript that do not know it: without it `db` would lose its type there. */
const asyncDispose = `declare global {
  interface SymbolConstructor {
    readonly asyncDispose: unique symbol;
  }
}
`;

/** Writes them below `root`. */
export async function writeTypes(root: string): Promise<void> {
  await runCompiler(root, "tools/tsconfig.types.json");
  rmSync(join(root, typesFolder), { recursive: true, force: true });
  const declarations = declarationsOf(join(root, compiledTypesFolder), "index.d.ts");
  for (const folder of [typesFolder, `${typesFolder}/cjs`]) {
    for (const [path, text] of declarations) {
      const target = join(root, folder, path);
      mkdirSync(dirname(target), { recursive: true });
      writeFileSync(target, path === "index.d.ts" ? text + asyncDispose : text);
    }
  }
  writeFileSync(join(root, `${typesFolder}/cjs/package.json`), '{ "type": "commonjs" }\n');
}

/** The declarations that `entry` needs, itself included, by their paths in `folder`. */
export function declarationsOf(folder: string, entry: string): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  const waiting = [entry];
  for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
    if (found.has(path)) continue;
    const text = readFileSync(join(folder, path), "utf8");
    for (const name of importsOf(text)) {
      if (!name.startsWith(".")) continue;
      waiting.push(posix.join(posix.dirname(path), name.replace(/\.ts$/, ".d.ts")));
    }
    found.set(
      path,
      text.replace(imported, (_, before: string, name: string) => {
        return `${before}"${name.startsWith(".") ? name.replace(/\.ts$/, ".js") : name}"`;
      }),
    );
  }
  return found;
}

/** The names that a declaration imports from. */
export function importsOf(text: string): string[] {
  return Array.from(text.matchAll(imported), ([, , name = ""]) => name);
}
