/**
 * The npm packages inside the bundles, which users' tools cannot see: their licenses, and a
 * software bill of materials (SBOM) in the format CycloneDX. Part of `npm run build`.
 */
import { existsSync, mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

export const sbomFile = "dist/sbom.cdx.json";
const bundles = ["lib", "console"] as const;
type Bundle = (typeof bundles)[number];

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly license?: string;
}

export interface Component {
  readonly type: "library";
  readonly "bom-ref": string;
  readonly name: string;
  readonly version: string;
  readonly purl: string;
  readonly licenses: readonly { readonly expression: string }[];
}

/** The folders of a bundle's packages. A file, because a build may skip either bundle. */
export function listFile(bundle: Bundle): string {
  return `dist/bundled/${bundle}.json`;
}

/** Notes the packages that these source files are from, and returns the text of their licenses. */
export function recordBundled(root: string, bundle: Bundle, inputs: readonly string[]): string {
  const packages = inputs.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []);
  const folders = [...new Set(packages)].sort();
  writeIfChanged(join(root, listFile(bundle)), JSON.stringify(folders));
  const title = "Packages inside the files of this folder, and their licenses.\n";
  const texts = folders.map((folder) => licenseText(join(root, folder)));
  return [title, ...texts].join(`${"=".repeat(80)}\n`);
}

/** Has no date and no serial number, so the same sources give the same package. */
export function writeSbom(root: string): void {
  const folders = bundles.flatMap((bundle) => readJson<string[]>(join(root, listFile(bundle))));
  const all = folders.map((folder) => componentOf(join(root, folder)));
  const components = [...new Map(all.map((each) => [each.purl, each])).values()];
  const component = componentOf(root);
  const sbom = {
    bomFormat: "CycloneDX",
    specVersion: "1.5",
    version: 1,
    metadata: { component },
    components,
    dependencies: [{ ref: component.purl, dependsOn: components.map(({ purl }) => purl) }],
  };
  writeIfChanged(join(root, sbomFile), `${JSON.stringify(sbom, null, 2)}\n`);
}

export function bundledComponents(root: string): readonly Component[] {
  return readJson<{ components: Component[] }>(join(root, sbomFile)).components;
}

function componentOf(folder: string): Component {
  const { name, version, license } = readJson<Manifest>(join(folder, "package.json"));
  const purl = `pkg:npm/${name.replace("@", "%40")}@${encodeURIComponent(version)}`;
  const licenses = license === undefined ? [] : [{ expression: license }];
  return { type: "library", "bom-ref": purl, name, version, purl, licenses };
}

function licenseText(folder: string): string {
  const { name, version, license } = readJson<Manifest>(join(folder, "package.json"));
  const file = readdirSync(folder).find((each) => /^licen[cs]e/i.test(each));
  const text = file === undefined ? "" : readFileSync(join(folder, file), "utf8").trim();
  return `${name} ${version} (${license})\n\n${text}\n`;
}

function readJson<T>(path: string): T {
  return JSON.parse(readFileSync(path, "utf8")) as T;
}

function writeIfChanged(path: string, text: string): void {
  if (existsSync(path) && readFileSync(path, "utf8") === text) return;
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}
