/** Adapts the server's code to the library's bundle, where `open(path, { listen })` loads it. */
import { readFile } from "node:fs/promises";
import type { Plugin } from "esbuild";
import { withEmptySpreads } from "./fast-spreads.ts";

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
    const filter = /src[\\/]server[\\/](listeners|listen-mongo|server-backups)\.ts$/;
    onLoad({ filter }, async ({ path }) => {
      const source = withEmptySpreads(await readFile(path, "utf8"));
      return { contents: withStaticImports(source), loader: "ts" };
    });
  },
};

/**
 * Each import() divides the code that it shares with the engine into further files, which every
 * open() would have to load. Lines keep their numbers, for the source maps.
 */
function withStaticImports(source: string): string {
  const imports: string[] = [];
  const body = source.replaceAll(/\bimport\(("\.[^"]+")\)/g, (_call, path: string) => {
    const name = `imported${imports.length}`;
    imports.push(`import * as ${name} from ${path};`);
    return `Promise.resolve(${name})`;
  });
  return body + imports.join("\n");
}
