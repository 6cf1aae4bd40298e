/** Runs the blocks of README.md and docs/ that are marked to be run (runnable-blocks.ts). */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { once } from "node:events";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { after, before, test } from "node:test";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { filesUnder, projectRoot } from "../../tools/source-tree.ts";
import { freePort, requirePython, requireServer } from "../support/real-server.ts";
import { missingLine, runnableBlocks } from "./runnable-blocks.ts";
import type { RunnableBlock } from "./runnable-blocks.ts";

/** An example that takes longer is none for a reader. */
const exampleTimeoutMs = 60_000;

const program = join(projectRoot, "dist/src/cli/main.js");
const grpcurl = join(projectRoot, "dist/test/docs/grpcurl.js");

/** They take minutes, so two files share them: those in TypeScript, and all others. */
export function testExamples({ ofTypeScript }: { readonly ofTypeScript: boolean }): void {
  const pages = ["README.md", "CONTRIBUTING.md", ...filesUnder("docs", ".md")];
  const examples = pages.flatMap((page) => {
    return runnableBlocks(readFileSync(join(projectRoot, page), "utf8"))
      .filter(({ kind }) => kind.startsWith("ts ") === ofTypeScript)
      .map((block) => ({ page, block, name: `${page.replaceAll("/", "-")}-${block.line}` }));
  });
  // Inside the project, where the package finds itself by its name.
  const folder = mkdtempSync(join(projectRoot, "dist/example-"));
  after(() => rmSync(folder, { recursive: true }));
  if (ofTypeScript) before(() => compile(examples, folder));
  for (const { page, block, name } of examples) {
    test(`${page}:${block.line} does what it says`, (t) => {
      return runExample(t, block, join(folder, `${name}.js`));
    });
  }
}

/** `script`: what was compiled of it, if it is in TypeScript. */
async function runExample(t: TestContext, block: RunnableBlock, script: string): Promise<void> {
  if (block.code.includes("redis-cli") && requireServer(t, "redis-cli") === undefined) return;
  if (block.code.includes("mongorestore") && !isInstalled("mongorestore")) {
    // Debian does not have it either.
    t.skip("mongorestore is not installed");
    return;
  }
  const isPython = block.kind === "python server";
  const python = isPython ? requirePython(t, "redis") : "";
  if (python === undefined) return;
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-example-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const environment = exampleEnvironment(folder);
  const needsServer = / (?:server|secured)$/.test(block.kind);
  const isCompiled = block.kind.startsWith("ts ");
  const given = isCompiled ? readFileSync(script, "utf8") : block.code;
  const code = needsServer ? await serveFor(t, folder, { ...block, code: given }) : given;
  if (isCompiled) writeFileSync(script, code);
  const command = isPython
    ? [python, "-c", code]
    : isCompiled
      ? ["node", script]
      : ["bash", "-euo", "pipefail", "-c", code];
  expectOutput(block, command, { cwd: folder, env: environment });
}

function isInstalled(name: string): boolean {
  return spawnSync(name, ["--version"]).status === 0;
}

/** Runs the command and compares what it prints. */
function expectOutput(
  block: RunnableBlock,
  command: readonly string[],
  place: { readonly cwd: string; readonly env: NodeJS.ProcessEnv },
): void {
  const [name = "", ...args] = command;
  const options = { ...place, encoding: "utf8", timeout: exampleTimeoutMs } as const;
  const run = spawnSync(name, args, options);
  assert.equal(run.status, 0, `${block.code}\n${run.stdout}${run.stderr}`);
  const missing = missingLine(block.output, run.stdout);
  assert.equal(missing, undefined, `${block.code}\nprinted\n${run.stdout}`);
}

/** The environment of a reader: its commands are there, and no test runner is around. */
function exampleEnvironment(folder: string): NodeJS.ProcessEnv {
  const commands = join(folder, ".commands");
  mkdirSync(commands);
  for (const [name, script] of Object.entries({ cronosdb: program, grpcurl })) {
    const shim = `#!/bin/sh\nexec ${process.execPath} ${script} "$@"\n`;
    writeFileSync(join(commands, name), shim, { mode: 0o755 });
  }
  symlinkSync(process.execPath, join(commands, "node"));
  const { NODE_TEST_CONTEXT: _, ...environment } = process.env;
  return { ...environment, PATH: `${commands}${delimiter}${process.env["PATH"]}` };
}

/** All at once, each as a module of its own: the compiler takes longest to read Node's types. */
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

/** Starts a server on free ports for the test; returns the code with these ports in it. */
async function serveFor(t: TestContext, folder: string, block: RunnableBlock): Promise<string> {
  const [grpcPort, httpPort, respPort] = [await freePort(), await freePort(), await freePort()];
  const mongoPort = await freePort();
  const grpc = ["--grpc-addr", `127.0.0.1:${grpcPort}`];
  const http = ["--http-addr", `127.0.0.1:${httpPort}`];
  const mongo = ["--mongo-addr", `127.0.0.1:${mongoPort}`];
  const options = [...grpc, ...http, ...mongo, "--resp-addr", `127.0.0.1:${respPort}`];
  const server = spawn(process.execPath, [program, "serve", ...options], {
    cwd: folder,
    stdio: ["ignore", "ignore", "inherit"],
    env: {
      ...process.env,
      ...(block.kind.endsWith(" secured") ? { CRONOS_REQUIREPASS: "change-me" } : {}),
      ...(block.code.includes("/webhook") ? { CRONOS_WEBHOOK_HOSTS: "127.0.0.1" } : {}),
    },
  });
  t.after(() => stop(server));
  await untilHealthy(`http://127.0.0.1:${httpPort}/health/ready`, server);
  return block.code
    .replaceAll("localhost:9000", `127.0.0.1:${grpcPort}`)
    .replaceAll("localhost:8080", `127.0.0.1:${httpPort}`)
    .replaceAll("localhost:27017", `127.0.0.1:${mongoPort}`)
    .replaceAll("localhost:5484", `127.0.0.1:${respPort}`)
    .replaceAll("-p 5484", `-p ${respPort}`);
}

async function untilHealthy(url: string, server: ChildProcess): Promise<void> {
  for (let attempt = 0; attempt < 1_200; attempt++) {
    assert.equal(server.exitCode, null, "The server ended before it was healthy");
    const response = await fetch(url).catch(() => undefined);
    if (response?.ok === true) return;
    await sleep(50);
  }
  assert.fail(`${url} is not healthy`);
}

async function stop(server: ChildProcess): Promise<void> {
  if (server.exitCode !== null || server.signalCode !== null) return;
  server.kill("SIGTERM");
  await once(server, "exit");
}
