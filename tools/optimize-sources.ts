/** Applies fast-spreads.ts and inline-constants.ts to our own sources while they are bundled. */
import { readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { transform } from "esbuild";
import type { Loader, Plugin } from "esbuild";
import { applyEdits, parseModule } from "./edit-source.ts";
import { emptySpreadEdits } from "./fast-spreads.ts";
import { findIntegerConstants } from "./inline-constants.ts";

export interface OptimizedModule {
  readonly contents: string;
  readonly loader: Loader;
}

export async function optimizeModule(path: string, source: string): Promise<OptimizedModule> {
  const program = parseModule(path, source);
  const { values, edits } = findIntegerConstants(program);
  const contents = applyEdits(source, [...edits, ...emptySpreadEdits(program)]);
  if (values.size === 0) return { contents, loader: "ts" };
  const { code } = await transform(contents, {
    loader: "ts",
    define: Object.fromEntries([...values].map(([name, value]) => [name, String(value)])),
    sourcefile: basename(path),
    sourcemap: "inline",
    sourcesContent: false,
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
  });
  return { contents: code, loader: "js" };
}

/** Returns a plugin for the files in `root`/src. Builds that share it parse each file only once. */
export function optimizeSources(root: string): Plugin {
  const folder = join(root, "src/");
  const modules = new Map<string, Promise<OptimizedModule>>();
  return {
    name: "optimize sources",
    setup({ onLoad }) {
      onLoad({ filter: /\.ts$/ }, ({ path }) => {
        if (!path.startsWith(folder)) return undefined;
        if (!modules.has(path)) modules.set(path, optimizeModule(path, readFileSync(path, "utf8")));
        return modules.get(path);
      });
    },
  };
}
