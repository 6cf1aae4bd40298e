/**
 * Builds the web console into the files of dist/console. Part of `npm run build`. Names have a hash
 * of their content, so that browsers may keep them for ever; each file is also there compressed, so
 * that the server spends no time on that.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { brotliCompressSync, gzipSync } from "node:zlib";
import { build } from "esbuild";
import type { Metafile, Plugin } from "esbuild";
import { recordBundled } from "./bundled-packages.ts";

export const consoleFolder = "dist/console";

/** By their names in index.html. */
const entries = {
  "main.js": "console/main.tsx",
  "style.css": "console/style/style.css",
  "icon.svg": "console/icon.svg",
};

/**
 * The query editor has its own tokenizer. CodeMirror's parser framework, about 12 kB, would only be
 * bundled for CompletionContext.tokenBefore(), which the console does not call. Remove this plugin
 * before using an extension that needs syntax trees or indentation.
 */
const withoutParsers: Plugin = {
  name: "without-parsers",
  setup(bundler) {
    // In a namespace of its own, the empty module is CommonJS, from which any name can be imported.
    const namespace = "omitted";
    const filter = /^@codemirror\/language$|^@lezer\//;
    bundler.onResolve({ filter }, () => ({ path: "parsers", namespace }));
    bundler.onLoad({ filter: /./, namespace }, () => ({ contents: "module.exports = {};" }));
  },
};

export async function bundleConsole(root: string): Promise<void> {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: Object.values(entries),
    outdir: consoleFolder,
    entryNames: "[name]-[hash]",
    chunkNames: "[name]-[hash]",
    loader: { ".svg": "copy" },
    plugins: [withoutParsers],
    bundle: true,
    splitting: true,
    minify: true,
    format: "esm",
    target: ["chrome120", "firefox124", "safari17.4"],
    legalComments: "none",
    metafile: true,
    write: false,
    logLevel: "warning",
  });
  const files = new Map(outputFiles.map(({ path, contents }) => [basename(path), contents]));
  let page = readFileSync(join(root, "console/index.html"), "utf8");
  for (const name of Object.keys(entries)) {
    const hashed = new RegExp(`^${name.replace(".", String.raw`-\w+\.`)}$`);
    page = page.replace(`./${name}`, `./${[...files.keys()].find((each) => hashed.test(each))}`);
  }
  files.set("index.html", Buffer.from(page.replace("</head>", `${preloads(metafile)}</head>`)));
  const folder = join(root, consoleFolder);
  mkdirSync(folder, { recursive: true });
  for (const [name, contents] of files) write(join(folder, name), contents);
  const licenses = recordBundled(root, "console", Object.keys(metafile.inputs));
  writeFileSync(join(folder, "LICENSES.txt"), licenses);
  // Its folders have the compiled tests.
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const isKept =
      files.has(entry.name.replace(/\.(?:br|gz)$/, "")) || entry.name === "LICENSES.txt";
    if (entry.isFile() && !isKept) rmSync(join(folder, entry.name));
  }
}

/** Otherwise the browser asks for what the script imports only when it has the script. */
function preloads({ outputs }: Metafile): string {
  const main = Object.values(outputs).find(({ entryPoint }) => entryPoint === entries["main.js"]);
  return (main?.imports ?? [])
    .filter(({ kind }) => kind === "import-statement")
    .map(({ path }) => `  <link rel="modulepreload" href="./${basename(path)}" />\n  `)
    .join("");
}

/** Compressing takes most of the time, so what has not changed is left. */
function write(path: string, contents: Uint8Array): void {
  if (existsSync(path) && readFileSync(path).equals(contents)) return;
  writeFileSync(`${path}.br`, brotliCompressSync(contents));
  writeFileSync(`${path}.gz`, gzipSync(contents, { level: 9 }));
  writeFileSync(path, contents);
}
