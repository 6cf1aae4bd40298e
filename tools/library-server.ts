/** Adapts the server's code to the library's bundle, where `open(path, { listen })` loads it. */
import { readFile } from "node:fs/promises";
import type { Plugin } from "esbuild";
import { Visitor } from "oxc-parser";
import { applyEdits, parseModule } from "./edit-source.ts";
import type { SourceEdit } from "./edit-source.ts";
import { optimizeModule } from "./optimize-sources.ts";

/**
 * Replaces src/server/console-folder.ts, because import.meta breaks applications that are bundled
 * into CommonJS. Inside an application's bundle, the console's files are not available.
 */
export const consoleFolderModule = `
const isInPackage = typeof __filename === "string" && __filename.endsWith("console-folder.cjs");
exports.consoleFolder = isInPackage ? __dirname + "/../console" : undefined;
`.trimStart();

export const libraryServer: Plugin = {
  name: "server in the library",
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /\/console-folder\.ts$/ }, () => {
      return { path: "./console-folder.cjs", external: true };
    });
    const filter =
      /src[\\/](server[\\/](listeners|listen-mongo|server-backups|server-continuous-backup)|engine[\\/].*[\\/]backup-target)\.ts$/;
    onLoad({ filter }, async ({ path }) => {
      return optimizeModule(path, withStaticImports(path, await readFile(path, "utf8")));
    });
  },
};

/**
 * Replaces dynamic imports of our own modules with static ones. For each import(), the bundler
 * would split the code shared with the engine into more files, and every open() would have to load
 * them.
 */
function withStaticImports(path: string, text: string): string {
  const imports: string[] = [];
  const edits: SourceEdit[] = [];
  new Visitor({
    ImportExpression({ start, end, source }) {
      if (source.type !== "Literal" || !String(source.value).startsWith(".")) return;
      const name = `imported${imports.length}`;
      imports.push(`import * as ${name} from ${source.raw};`);
      edits.push({ start, end, text: `Promise.resolve(${name})` });
    },
  }).visit(parseModule(path, text));
  return applyEdits(text, edits) + imports.join("\n");
}
