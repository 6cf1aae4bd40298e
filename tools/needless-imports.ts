/**
 * Removes redundant imports from a bundle to speed up startup. esbuild makes each entry point
 * import all of its direct and indirect dependencies. Node resolves each import separately, which
 * takes over a thousand file system calls in total.
 */
import { posix } from "node:path";
import type { Metafile } from "esbuild";

const bareImport = /^import "(\.[^"]+)";$/gm;

/**
 * Returns a bundle file's text without the side-effect imports of files that it already loads
 * indirectly. Line numbers are preserved for the source map. This is safe because esbuild creates
 * no cycles of such imports.
 */
export function withoutNeedlessImports(
  file: string,
  text: string,
  outputs: Metafile["outputs"],
): string {
  const importsOf = (path: string): readonly string[] => {
    const all = outputs[path]?.imports ?? [];
    return all.flatMap((each) => (each.kind === "import-statement" ? each.path : []));
  };
  const indirect = new Set(importsOf(file).flatMap(importsOf));
  for (const path of indirect) for (const next of importsOf(path)) indirect.add(next);
  return text.replaceAll(bareImport, (line, path: string) => {
    return indirect.has(posix.join(posix.dirname(file), path)) ? "" : line;
  });
}
