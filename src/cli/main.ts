#!/usr/bin/env node
/** Starts the program `cronosdb`: program.ts, which the build bundles into one script. */
import { createRequire } from "node:module";
import { join } from "node:path";
import { setFlagsFromString } from "node:v8";
import { cacheDirectory, loadScript } from "./code-cache.ts";
import { controlHeapGrowth } from "./heap-growth.ts";
import type * as Program from "./program.ts";

const { version } = createRequire(import.meta.url)("../../../package.json") as { version: string };
const [, , command = "serve"] = process.argv;
const script = loadScript(join(import.meta.dirname, "../../lib/cronosdb.cjs"), {
  directory: cacheDirectory(process.env),
  // A cache holds the functions that ran, and a server runs other ones than a command.
  variant: command === "serve" ? "serve" : "command",
});

let hasStarted = false;

function onStarted(): void {
  if (hasStarted) return;
  hasStarted = true;
  // Before any flag changes: V8 rejects a cache that was made with other flags.
  script.saveCache();
  // Node 20 optimises functions late, newer ones early. Many small ones work on a request: with
  // this, the first 20,000 reads of documents take half the time. During the start it would only
  // optimise code that runs once.
  if (process.versions.node.startsWith("20.")) setFlagsFromString("--interrupt-budget=20000");
  if (command === "serve") controlHeapGrowth();
}

const { runProgram } = script.exports as typeof Program;
await runProgram(version, {
  consoleFolder: join(import.meta.dirname, "../../console"),
  leaseProgram: join(import.meta.dirname, "../../lib/lease-thread.cjs"),
  onStarted,
});
