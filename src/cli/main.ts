#!/usr/bin/env node
/** The program `cronosdb`. Node caches the compiled code for the next start, where it can. */
import module from "node:module";
import { join } from "node:path";
import { setFlagsFromString } from "node:v8";

if ("enableCompileCache" in module && typeof module.enableCompileCache === "function") {
  module.enableCompileCache();
}
// Node 20 optimises functions late, newer ones early. Many small ones work on a request: with this,
// the first 20,000 reads of documents take half the time.
if (process.versions.node.startsWith("20.")) setFlagsFromString("--interrupt-budget=20000");

const require = module.createRequire(import.meta.url);
const { version } = require("../../../package.json") as { version: string };
const { runProgram } = await import("./program.ts");
await runProgram(version, join(import.meta.dirname, "../../console"));
