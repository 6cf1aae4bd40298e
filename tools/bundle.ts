/**
 * Bundles the compiled project into the installed files: a few instead of hundreds, because loading
 * each file costs time. Part of `npm run build`.
 *
 *   dist/src/cli/main.js   the program `cronosdb`, in place of what the compiler wrote there
 *   dist/lib/index.js      the library
 *   dist/lib/*.js          what both load, some of it only when it is needed
 *   dist/lib/LICENSES.txt  of the packages that are inside
 *   dist/types/            declarations of the library (package-types.ts)
 *
 * lmdb stays a package of its own: it is native.
 */
import { chmodSync, existsSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { join } from "node:path";
import { build } from "esbuild";
import type { Plugin } from "esbuild";
import { fastSpreads } from "./fast-spreads.ts";
import { withoutNeedlessImports } from "./needless-imports.ts";
import { writeTypes } from "./package-types.ts";
import { isProgram, projectRoot } from "./source-tree.ts";

const program = "src/cli/main";
const library = "lib/index";
/** Everything in it that this build did not write is removed. */
const libraryFolder = "dist/lib";

/**
 * Modules of Node that packages require(): there is no require() in a module, and one created from
 * import.meta breaks when the library is bundled into CommonJS.
 */
const nodeModules: Plugin = {
  name: "modules of Node",
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^[a-z]/ }, ({ kind, path }) => {
      const isIt = kind === "require-call" && isBuiltin(path);
      return isIt ? { path, namespace: "node" } : undefined;
    });
    onLoad({ filter: /^/, namespace: "node" }, ({ path }) => {
      return { contents: `module.exports = process.getBuiltinModule(${JSON.stringify(path)});` };
    });
  },
};

/** Writes the bundle below `root`/dist. */
export async function bundle(root: string): Promise<void> {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: { [program]: `${program}.ts`, [library]: "src/index.ts" },
    outdir: "dist",
    chunkNames: "lib/[name]-[hash]",
    bundle: true,
    splitting: true,
    format: "esm",
    platform: "node",
    target: "node20.19",
    external: ["lmdb"],
    plugins: [nodeModules, fastSpreads(root)],
    // With --enable-source-maps, stack traces show the lines of the sources.
    sourcemap: true,
    sourcesContent: false,
    legalComments: "none",
    metafile: true,
    logLevel: "warning",
  });
  for (const file of Object.keys(metafile.outputs).filter((each) => each.endsWith(".js"))) {
    const text = readFileSync(join(root, file), "utf8");
    writeFileSync(join(root, file), withoutNeedlessImports(file, text, metafile.outputs));
  }
  chmodSync(join(root, `dist/${program}.js`), 0o755);
  const licenses = join(libraryFolder, "LICENSES.txt");
  writeFileSync(join(root, licenses), licenseTexts(root, Object.keys(metafile.inputs)));
  removeOthers(root, new Set([...Object.keys(metafile.outputs), licenses]));
  writeTypes(root);
}

function removeOthers(root: string, written: ReadonlySet<string>): void {
  for (const name of readdirSync(join(root, libraryFolder))) {
    const path = `${libraryFolder}/${name}`;
    if (!written.has(path)) rmSync(join(root, path), { recursive: true });
  }
}

/** The licenses of the packages that these files are from. */
export function licenseTexts(root: string, inputs: readonly string[]): string {
  const packages = inputs.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []);
  const texts = [...new Set(packages)].sort().map((folder) => {
    const { name, version, license } = JSON.parse(
      readFileSync(join(root, folder, "package.json"), "utf8"),
    ) as Readonly<Record<string, string>>;
    const file = readdirSync(join(root, folder)).find((each) => /^licen[cs]e/i.test(each));
    const path = file === undefined ? undefined : join(root, folder, file);
    const text = path !== undefined && existsSync(path) ? readFileSync(path, "utf8").trim() : "";
    return `${name} ${version} (${license})\n\n${text}\n`;
  });
  const line = `${"=".repeat(80)}\n`;
  const title = "Packages inside the files of this folder, and their licenses.\n";
  return [title, ...texts].join(line);
}

if (isProgram(import.meta.filename)) await bundle(projectRoot);
