#!/usr/bin/env node
/** The entry point of `cronosdb`. It loads and runs the bundled build of program.ts. */
import { createRequire } from "node:module";
import { join } from "node:path";
import { setFlagsFromString } from "node:v8";
import { cacheDirectory, loadScript } from "./code-cache.ts";
import type * as Program from "./program.ts";

const { version } = createRequire(import.meta.url)("../../../package.json") as { version: string };
const [, , command = "serve"] = process.argv;
const script = loadScript(join(import.meta.dirname, "../../lib/cronosdb.cjs"), {
  directory: cacheDirectory(process.env),
  // A cache holds only the functions that ran, so `serve` and the other commands use separate
  // caches.
  variant: command === "serve" ? "serve" : "command",
});

let hasStarted = false;

function onStarted(): void {
  if (hasStarted) return;
  hasStarted = true;
  // Save the cache before changing any V8 flag, because V8 rejects a cache created with different
  // flags.
  script.saveCache();
  // Node 20 optimises functions later than newer versions do, and a request runs many small
  // functions. A lower budget halves the time of the first 20,000 document reads. It is set after
  // startup to avoid optimising code that runs only once.
  if (process.versions.node.startsWith("20.")) setFlagsFromString("--interrupt-budget=20000");
}

const { runProgram } = script.exports as typeof Program;
await runProgram(version, {
  consoleFolder: join(import.meta.dirname, "../../console"),
  leaseProgram: join(import.meta.dirname, "../../lib/lease-thread.cjs"),
  onStarted,
});
