/**
 * `npm run build`. Node 20 cannot run TypeScript, so this file compiles the build itself
 * (build-steps.ts) and then runs it.
 *
 *   build.js             the package, and the modules that tests, tools and benchmarks run from
 *   build.js --package   only the package: enough for `npm start` and for installing it
 */
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";

const steps = new URL("../dist/tools/build-steps.bundle.mjs", import.meta.url);
const isInstalling = process.env.npm_lifecycle_event === "prepare";

if (isInstalling && !isInstalled("esbuild")) {
  // `npm ci --omit=dev` must succeed: in a copy that was built elsewhere it only adds lmdb.
  if (!existsSync(new URL("../dist/src/cli/main.js", import.meta.url))) {
    process.stderr.write("cronosdb: Not built, because development packages are left out\n");
  }
} else {
  const { build } = await import("esbuild");
  await build({
    entryPoints: [fileURLToPath(new URL("build-steps.ts", import.meta.url))],
    outfile: fileURLToPath(steps),
    bundle: true,
    format: "esm",
    platform: "node",
    packages: "external",
    logLevel: "warning",
  });
  const { runBuild } = await import(steps.href);
  process.exitCode = await runBuild(process.argv.slice(2));
}

function isInstalled(name) {
  try {
    import.meta.resolve(name);
    return true;
  } catch {
    return false;
  }
}
