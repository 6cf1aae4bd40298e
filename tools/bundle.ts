/**
 * Bundles the sources into the installed files: a few instead of hundreds, because loading
 * each file costs time. Part of `npm run build`.
 *
 *   dist/src/cli/main.js       starts the program `cronosdb`
 *   dist/lib/cronosdb.cjs      the program: one script, as Node 20 caches no code of modules
 *   dist/lib/lease-thread.cjs  a thread of the program
 *   dist/lib/index.js          the library
 *   dist/lib/*.js              its parts, some of which are loaded only when they are needed
 *   dist/lib/index.cjs, …      a copy of both for loaders that cannot require() ES modules: Jest
 *   dist/lib/LICENSES.txt      the licenses of the bundled packages
 *
 * lmdb stays a package of its own: it is native.
 */
import { chmodSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { join } from "node:path";
import { build, transform } from "esbuild";
import type { BuildOptions, Plugin } from "esbuild";
import { recordBundled } from "./bundled-packages.ts";
import { consoleFolderModule, libraryServer } from "./library-server.ts";
import { withoutNeedlessImports } from "./needless-imports.ts";
import { optimizeSources } from "./optimize-sources.ts";

const launcher = "dist/src/cli/main.js";
const program = "dist/lib/cronosdb.cjs";
const leaseThread = "dist/lib/lease-thread.cjs";
const consoleFolder = "dist/lib/console-folder.cjs";
export const bundleFiles = [
  launcher,
  program,
  leaseThread,
  consoleFolder,
  "dist/lib/index.js",
  "dist/lib/index.cjs",
];
/** Every file in this folder that this build did not write is removed. */
const libraryFolder = "dist/lib";

/**
 * Resolves the built-in modules that packages require(). An ES module has no require(), and one
 * created from import.meta breaks when the library is bundled into CommonJS.
 */
const nodeModules: Plugin = {
  name: "modules of Node",
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^[a-z]/ }, ({ kind, path }) => {
      const isRequiredBuiltin = kind === "require-call" && isBuiltin(path);
      return isRequiredBuiltin ? { path, namespace: "node" } : undefined;
    });
    onLoad({ filter: /^/, namespace: "node" }, ({ path }) => {
      return { contents: `module.exports = process.getBuiltinModule(${JSON.stringify(path)});` };
    });
  },
};

/** Without the file's own require(), esbuild bundles the packages and evaluates them on demand. */
const searchPackages: Plugin = {
  name: "packages of searches",
  setup({ onLoad }) {
    onLoad({ filter: /[\\/]search-packages\.ts$/ }, ({ path }) => {
      const contents = readFileSync(path, "utf8").replaceAll(/^.*\bcreateRequire\b.*$/gm, "");
      return { contents, loader: "ts" };
    });
  },
};

const commonOptions = {
  bundle: true,
  platform: "node",
  target: "node20.19",
  external: ["lmdb"],
  // With --enable-source-maps, stack traces show the lines of the sources.
  sourcemap: true,
  sourcesContent: false,
  legalComments: "none",
  metafile: true,
  logLevel: "warning",
} satisfies BuildOptions;

const scriptOptions = {
  format: "cjs",
  // A script from the code cache cannot call import().
  supported: { "dynamic-import": false },
} satisfies BuildOptions;

/** The global `Buffer` is a getter, which V8 calls at each use. A constant of that name is free. */
const localBuffer = '"use strict"; const { Buffer } = globalThis;';

/** Writes the bundle below `root`/dist. */
export async function bundle(root: string): Promise<void> {
  const common = { ...commonOptions, absWorkingDir: root };
  const optimizer = optimizeSources(root);
  const results = await Promise.all([
    build({
      ...common,
      entryPoints: ["src/index.ts"],
      outdir: libraryFolder,
      chunkNames: "[name]-[hash]",
      splitting: true,
      format: "esm",
      plugins: [nodeModules, libraryServer, searchPackages, optimizer],
    }),
    build({
      ...common,
      ...scriptOptions,
      entryPoints: ["src/cli/program.ts"],
      outfile: program,
      banner: { js: localBuffer },
      plugins: [searchPackages, optimizer],
    }),
    build({ ...common, entryPoints: ["src/cli/main.ts"], outfile: launcher, format: "esm" }),
    build({ ...common, entryPoints: ["src/server/lease-thread.ts"], outfile: leaseThread }),
  ]);
  const { outputs: library } = results[0].metafile;
  const modules = Object.keys(library).filter((each) => each.endsWith(".js"));
  const copies = await Promise.all(
    modules.map(async (file) => {
      const text = withoutNeedlessImports(file, readFileSync(join(root, file), "utf8"), library);
      const copy = file.replace(/js$/, "cjs");
      writeFileSync(join(root, file), text);
      writeFileSync(join(root, copy), await asCommonJs(text));
      return copy;
    }),
  );
  writeFileSync(join(root, program), asAscii(readFileSync(join(root, program), "utf8")));
  writeFileSync(join(root, consoleFolder), consoleFolderModule);
  chmodSync(join(root, launcher), 0o755);
  const inputs = results.flatMap(({ metafile }) => Object.keys(metafile.inputs));
  const outputs = results.flatMap(({ metafile }) => Object.keys(metafile.outputs));
  const licenses = `${libraryFolder}/LICENSES.txt`;
  writeFileSync(join(root, licenses), recordBundled(root, "lib", inputs));
  removeOthers(root, new Set([...outputs, ...copies, consoleFolder, licenses]));
}

/** Converts a module of the library to CommonJS, which requires the copies of the other modules. */
async function asCommonJs(text: string): Promise<string> {
  const linked = text.replaceAll(/(from |import |import\()"(\.\/[\w-]+)\.js"/g, '$1"$2.cjs"');
  const { platform, target } = commonOptions;
  const compact = { minifyWhitespace: true, lineLimit: 200 };
  const { code } = await transform(linked, { ...scriptOptions, ...compact, platform, target });
  // ES modules are always in strict mode.
  return `"use strict";\n${code}`;
}

/** Bundles a variant of the program for tests, into a .cjs file beside its compiled module. */
export async function bundleTestProgram(root: string, entry: string): Promise<void> {
  const outfile = join(root, "dist", entry.replace(/ts$/, "cjs"));
  await build({
    ...commonOptions,
    ...scriptOptions,
    absWorkingDir: root,
    entryPoints: [entry],
    outfile,
    plugins: [searchPackages],
    // Test fixtures use import.meta in functions that the program does not call.
    logOverride: { "empty-import-meta": "silent" },
  });
  writeFileSync(outfile, asAscii(readFileSync(outfile, "utf8")));
}

/**
 * One character beyond Latin-1 makes V8 decode and keep the whole source with two bytes for each.
 * esbuild escapes those in strings, but not in regular expressions, comments and tagged templates.
 */
export function asAscii(code: string): string {
  const raw = /String\.raw`[^`]*/g;
  const changed = code.match(raw)?.find((template) => /[^\0-~]/.test(template));
  if (changed !== undefined) throw new Error(`Use only ASCII in a raw template: ${changed}`);
  return code.replaceAll(/[^\0-~]/g, (character) => {
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  });
}

function removeOthers(root: string, written: ReadonlySet<string>): void {
  for (const name of readdirSync(join(root, libraryFolder))) {
    const path = `${libraryFolder}/${name}`;
    if (!written.has(path)) rmSync(join(root, path), { recursive: true });
  }
}
