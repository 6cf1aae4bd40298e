/**
 * Makes `{ ...given, more }` ten times as fast in the bundle.
 *
 * V8 clones an object that a literal begins with, and the clone's hidden class has no transitions:
 * each property that follows makes a new class, every time. On Node 20 that takes 3.6 µs instead of
 * 0.35, and whoever reads the object meets a class it has never seen. A literal that begins with an
 * empty spread is built the ordinary way, with the same result. The sources keep the plain form.
 */
import { readFile } from "node:fs/promises";
import { basename, join } from "node:path";
import type { Plugin } from "esbuild";
import { withConstantsInlined } from "./inline-constants.ts";

/** The bundler prints it without the parentheses, except inside a string: so a test finds those. */
export const emptySpread = "...(null)";

/** The start of a literal whose first spread is not all of it. */
const spreadAndMore = /\{(?=\s*\.\.\.(?![\w.#]+\s*\}))/g;

/** Lines stay as they are, for the source maps. */
export function withEmptySpreads(source: string): string {
  return source.replaceAll(spreadAndMore, `{ ${emptySpread},`);
}

/** Applies it and inline-constants.ts to the sources below `root`, not to packages. */
export function fastSpreads(root: string): Plugin {
  const sources = join(root, "src/");
  return {
    name: "fast spreads",
    setup({ onLoad }) {
      onLoad({ filter: /\.ts$/ }, async ({ path }) => {
        if (!path.startsWith(sources)) return undefined;
        const source = withEmptySpreads(await readFile(path, "utf8"));
        const code = await withConstantsInlined(source, basename(path));
        return { contents: code ?? source, loader: code === undefined ? "ts" : "js" };
      });
    },
  };
}
