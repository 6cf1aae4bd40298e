/**
 * Writes the published package's type declarations: the files that src/index.ts needs, with imports
 * that end in ".js" so that old compilers can resolve them.
 *
 *   dist/types/       for ES modules
 *   dist/types/cjs/   a copy for programs that require() the library
 */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { runCompiler } from "./typescript-compiler.ts";

const typesFolder = "dist/types";
/** The output folder of tsconfig.types.json. */
export const compiledTypesFolder = "dist/.declarations";
const imported = /(\bfrom |\bimport\()"([^"\s]+)"/g;

/**
 * Declares Symbol.asyncDispose for projects whose TypeScript `lib` lacks it. In those projects, the
 * database object would otherwise lose its type.
 */
const asyncDispose = `declare global {
  interface SymbolConstructor {
    readonly asyncDispose: unique symbol;
  }
}
`;

/** Compiles the declarations and writes them to dist/types under `root`. */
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

/**
 * Returns `entry` and the declaration files that it depends on, keyed by their paths in `folder`.
 */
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

/** Returns the import specifiers of a declaration file. */
export function importsOf(text: string): string[] {
  return Array.from(text.matchAll(imported), ([, , name = ""]) => name);
}
