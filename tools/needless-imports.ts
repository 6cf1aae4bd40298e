/**
 * esbuild lets each entry of a bundle import every file that it depends on, directly or not. Node
 * resolves each of these imports anew, with calls to the file system: over a thousand in all.
 */
import { posix } from "node:path";
import type { Metafile } from "esbuild";

const bareImport = /^import "(\.[^"]+)";$/gm;

/**
 * The text of a file of the bundle without those imports for effect whose files it loads anyway.
 * All lines keep their numbers, for the source map. esbuild makes no cycles of such imports.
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
