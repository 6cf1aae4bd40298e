/** Runs the blocks of README.md and docs/ that are marked to be run (runnable-blocks.ts). */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { after, before, test } from "node:test";
import type { TestContext } from "node:test";
import { filesUnder, projectRoot } from "../../tools/source-tree.ts";
import { pythonEnvironment } from "../support/python-client.ts";
import { requirePython, requireServer } from "../support/real-server.ts";
import { waitForExit } from "../support/server-process.ts";
import { startExampleServer, withPortsOf } from "./example-server.ts";
import { missingLine, runnableBlocks } from "./runnable-blocks.ts";
import type { RunnableBlock } from "./runnable-blocks.ts";

/** This timeout is generous because it only serves to end an example that hangs. */
const exampleTimeoutMs = 120_000;

const program = join(projectRoot, "dist/src/cli/main.js");
const grpcurl = join(projectRoot, "dist/test/docs/grpcurl.js");

/**
 * Defines tests for the TypeScript examples or for all others. The split saves minutes per file.
 */
export function testExamples({ ofTypeScript }: { readonly ofTypeScript: boolean }): void {
  const pages = ["README.md", "CONTRIBUTING.md", ...filesUnder("docs", ".md")];
  const examples = pages.flatMap((page) => {
    return runnableBlocks(readFileSync(join(projectRoot, page), "utf8"))
      .filter(({ kind }) => kind.startsWith("ts ") === ofTypeScript)
      .map((block) => ({ page, block, name: `${page.replaceAll("/", "-")}-${block.line}` }));
  });
  // The folder is inside the project so that examples can import the package by its name.
  const folder = mkdtempSync(join(projectRoot, "dist/example-"));
  after(() => rmSync(folder, { recursive: true }));
  if (ofTypeScript) before(() => compile(examples, folder));
  for (const { page, block, name } of examples) {
    test(`${page}:${block.line} does what it says`, (t) => {
      return runExample(t, block, join(folder, `${name}.js`));
    });
  }
}

/** Runs one example. For TypeScript, `script` is the path of the compiled code. */
async function runExample(t: TestContext, block: RunnableBlock, script: string): Promise<void> {
  if (block.code.includes("redis-cli") && requireServer(t, "redis-cli") === undefined) return;
  if (block.code.includes("mongorestore") && !isInstalled("mongorestore")) {
    // Skip even in CI, because Debian does not package mongorestore.
    t.skip("mongorestore is not installed");
    return;
  }
  const isPython = block.kind === "python server";
  const python = isPython ? requirePython(t, "redis") : "";
  if (python === undefined) return;
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-example-"));
  const environment = exampleEnvironment(folder);
  const needsServer = / (?:server|secured)$/.test(block.kind);
  const server = needsServer ? await startExampleServer(folder, block) : undefined;
  t.after(async () => {
    await server?.stop();
    rmSync(folder, { recursive: true });
  });
  const isCompiled = block.kind.startsWith("ts ");
  const given = isCompiled ? readFileSync(script, "utf8") : block.code;
  const code = server === undefined ? given : withPortsOf(server, given);
  if (isCompiled) writeFileSync(script, code);
  const command = isPython
    ? [python, "-c", code]
    : isCompiled
      ? ["node", script]
      : ["bash", "-euo", "pipefail", "-c", code];
  await expectOutput(block, command, { cwd: folder, env: environment });
}

function isInstalled(name: string): boolean {
  return spawnSync(name, ["--version"]).status === 0;
}

/** Runs the command and checks its output against the block's expected output. */
async function expectOutput(
  block: RunnableBlock,
  command: readonly string[],
  place: { readonly cwd: string; readonly env: NodeJS.ProcessEnv },
): Promise<void> {
  const [name = "", ...args] = command;
  const options = { ...place, timeout: exampleTimeoutMs };
  const child = spawn(name, args, { ...options, stdio: ["ignore", "pipe", "pipe"] });
  // Background processes of a failed example would otherwise keep the pipes open.
  child.once("exit", (code) => {
    if (code !== 0) setImmediate(() => [child.stdout, child.stderr].map((pipe) => pipe.destroy()));
  });
  const run = await waitForExit(child);
  assert.equal(run.code, 0, `${block.code}\n${run.stdout}${run.stderr}`);
  const missing = missingLine(block.output, run.stdout);
  assert.equal(missing, undefined, `${block.code}\nprinted\n${run.stdout}`);
}

/** Returns an environment like a user's, with the commands on the PATH and no test runner. */
function exampleEnvironment(folder: string): NodeJS.ProcessEnv {
  const commands = join(folder, ".commands");
  mkdirSync(commands);
  for (const [name, script] of Object.entries({ cronosdb: program, grpcurl })) {
    const shim = `#!/bin/sh\nexec ${process.execPath} ${script} "$@"\n`;
    writeFileSync(join(commands, name), shim, { mode: 0o755 });
  }
  symlinkSync(process.execPath, join(commands, "node"));
  const { NODE_TEST_CONTEXT: _, ...environment } = process.env;
  return {
    ...environment,
    ...pythonEnvironment(),
    PATH: `${commands}${delimiter}${process.env["PATH"]}`,
  };
}

/** Compiles all examples in one run, because most of the time goes into loading Node's types. */
function compile(
  examples: readonly { readonly name: string; readonly block: RunnableBlock }[],
  folder: string,
): void {
  for (const { name, block } of examples) writeFileSync(join(folder, `${name}.ts`), block.code);
  const files = examples.map(({ name }) => `${name}.ts`);
  const flags = ["--strict", "--target", "es2023", "--module", "nodenext", "--types", "node"];
  const compiler = join(projectRoot, "node_modules/.bin/tsc");
  const run = spawnSync(compiler, [...flags, "--ignoreConfig", "--skipLibCheck", ...files], {
    cwd: folder,
    encoding: "utf8",
  });
  assert.equal(run.status, 0, `${run.stdout}${run.stderr}`);
}
