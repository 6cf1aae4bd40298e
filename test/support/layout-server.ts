/**
 * Runs the bundle of layout-program.ts. A server has four processes, and each would need several
 * seconds to load the sources one by one.
 */
import { join } from "node:path";
import { cacheDirectory, loadScript } from "../../src/cli/code-cache.ts";
import type * as Program from "./layout-program.ts";

const script = loadScript(join(import.meta.dirname, "layout-program.cjs"), {
  directory: cacheDirectory(process.env),
  variant: "serve",
});
const { runProgram } = script.exports as typeof Program;
await runProgram("0.0.0", {
  consoleFolder: join(import.meta.dirname, "../../console"),
  leaseProgram: join(import.meta.dirname, "../../lib/lease-thread.cjs"),
  onStarted: () => script.saveCache(),
});
