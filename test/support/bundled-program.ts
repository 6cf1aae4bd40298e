/**
 * Speeds up programs that a test starts many times by bundling them into one script with a code
 * cache, like `cronosdb` itself.
 */
import { writeFileSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { buildSync } from "esbuild";
import { must } from "../../src/base/assert.ts";
import { asAscii } from "../../tools/bundle.ts";

const codeCache = new URL("../../src/cli/code-cache.js", import.meta.url);

/** Bundles a compiled program, which must have no top-level await. Returns the file to run. */
export function bundledProgram(path: string): string {
  const script = path.replace(/\.js$/, ".bundle.cjs");
  const launcher = path.replace(/\.js$/, ".bundle.mjs");
  const { outputFiles } = buildSync({
    entryPoints: [path],
    bundle: true,
    format: "cjs",
    platform: "node",
    external: ["lmdb"],
    banner: { js: '"use strict";' },
    define: {
      "import.meta.filename": JSON.stringify(launcher),
      "import.meta.url": JSON.stringify(pathToFileURL(launcher)),
    },
    write: false,
    logLevel: "error",
  });
  writeFileSync(script, asAscii(must(outputFiles[0]).text));
  writeFileSync(
    launcher,
    `
    import { cacheDirectory, loadScript } from ${JSON.stringify(codeCache)};
    const options = { directory: cacheDirectory(process.env), variant: "test" };
    loadScript(${JSON.stringify(script)}, options).saveCache();
  `,
  );
  return launcher;
}
