/**
 * The steps of the build. Each one runs only if its inputs have changed (build-stamps.ts). None
 * checks types: `npm run check` does.
 */
import { bundleConsole, consoleFolder } from "./bundle-console.ts";
import { bundle, bundleFiles, bundleTestProgram } from "./bundle.ts";
import { listFile, writeSbom } from "./bundled-packages.ts";
import { runIfOutdated } from "./build-stamps.ts";
import type { BuildStep } from "./build-stamps.ts";
import { removeStaleOutputs } from "./clean-dist.ts";
import { compileModules } from "./compile-modules.ts";
import { writeTypes } from "./package-types.ts";
import { projectRoot } from "./source-tree.ts";

/** A change of the build or of a dependency can change every output. */
const everywhere = ["tools", "package.json", "package-lock.json", "tsconfig.json"];

const packageSteps: readonly BuildStep[] = [
  {
    name: "bundle",
    inputs: ["src", ...everywhere],
    outputs: [...bundleFiles, listFile("lib")],
    run: bundle,
  },
  {
    name: "types",
    inputs: ["src", ...everywhere],
    outputs: ["dist/types/index.d.ts"],
    run: writeTypes,
  },
  {
    name: "console",
    inputs: ["console", ...everywhere],
    outputs: [`${consoleFolder}/index.html`, listFile("console")],
    run: bundleConsole,
  },
];

const modulesStep: BuildStep = {
  name: "modules",
  inputs: ["src", "test", "bench", "console", ...everywhere],
  readsTests: true,
  outputs: ["dist/src/index.js"],
  async run(root) {
    compileModules(root);
    await bundleTestProgram(root, "test/support/layout-program.ts");
    removeStaleOutputs(root);
  },
};

/** Runs the outdated steps, and returns the exit status. */
export async function runBuild(args: readonly string[]): Promise<number> {
  const unknown = args.find((argument) => argument !== "--package");
  if (unknown !== undefined) {
    process.stderr.write(`build: Unknown argument ${unknown}: expected --package or none\n`);
    return 2;
  }
  const steps = args.includes("--package") ? packageSteps : [modulesStep, ...packageSteps];
  const results = await Promise.allSettled(steps.map((step) => runIfOutdated(projectRoot, step)));
  const failures = results.filter((result) => result.status === "rejected");
  for (const { reason } of failures) process.stderr.write(`${String(reason)}\n`);
  if (failures.length > 0) return 1;
  writeSbom(projectRoot);
  return 0;
}
