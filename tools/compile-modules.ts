/**
 * Compiles each source into a module of its own below dist/, from which tests, tools and benchmarks
 * run. This only removes types, which oxc does in a tenth of tsc's time.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { transformSync } from "oxc-transform";
import type { TransformOptions } from "oxc-transform";
import { filesUnder } from "./source-tree.ts";

const folders = ["src", "test", "bench", "tools", "console"];
/** The outputs of these sources would lie among the files that the bundlers write. */
const excluded = /^(?:src\/cli\/main\.ts|console\/[^/]+)$|\.d\.ts$/;

const options: TransformOptions = {
  sourceType: "module",
  sourcemap: true,
  // Node 20 lacks `using`, which becomes a call to a helper in @oxc-project/runtime.
  target: "es2023",
  typescript: { onlyRemoveTypeImports: true, rewriteImportExtensions: "rewrite" },
};

export function compileModules(root: string): void {
  for (const file of folders.flatMap((folder) => filesUnder(folder, ".ts", root))) {
    if (!excluded.test(file)) compileModule(root, file);
  }
}

function compileModule(root: string, file: string): void {
  const source = join(root, file);
  const { code, map, errors } = transformSync(file, readFileSync(source, "utf8"), options);
  const [error] = errors;
  if (error !== undefined) {
    throw new Error(`Cannot compile ${file}: ${error.codeframe ?? error.message}`);
  }
  const output = join(root, "dist", file.replace(/ts$/, "js"));
  const sources = [relative(dirname(output), source)];
  mkdirSync(dirname(output), { recursive: true });
  writeFileSync(output, `${code}//# sourceMappingURL=${basename(output)}.map\n`);
  writeFileSync(`${output}.map`, JSON.stringify({ ...map, sources, sourcesContent: undefined }));
}
