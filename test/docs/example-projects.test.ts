/** Compiles the projects in examples/ against the package's types and runs them with its bundle. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { TestContext } from "node:test";
import { projectRoot } from "../../tools/source-tree.ts";
import { skipWithoutBrowser, startBrowser } from "../console/console-driver.ts";
import { pythonEnvironment } from "../support/python-client.ts";
import { freePort, requirePython } from "../support/real-server.ts";
import { until, untilEqual } from "../support/until.ts";

const node = process.execPath;
const folder = mkdtempSync(join(tmpdir(), "cronosdb-examples-"));
mkdirSync(join(folder, "node_modules"));
symlinkSync(projectRoot, join(folder, "node_modules/cronosdb"));
symlinkSync(join(projectRoot, "node_modules/@types"), join(folder, "node_modules/@types"));
after(() => rmSync(folder, { recursive: true }));

/** Compiles a copy of a project, and returns a function that starts programs in it. */
async function compile(t: TestContext, project: string) {
  const cwd = join(folder, project);
  for (const name of ["src", "package.json", "tsconfig.json"]) {
    cpSync(join(projectRoot, "examples", project, name), join(cwd, name), { recursive: true });
  }
  const start = (program: string, script: string, variables: NodeJS.ProcessEnv = {}) => {
    const env = { ...process.env, NODE_TEST_CONTEXT: undefined, ...variables };
    const child = spawn(program, [script], { cwd, env, timeout: 120_000 });
    t.after(() => child.kill("SIGKILL"));
    const closed = once(child, "close");
    let output = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (chunk: Buffer) => (output += chunk.toString()));
    }
    return {
      stop: () => child.kill("SIGTERM"),
      kill: async (): Promise<void> => {
        child.kill("SIGKILL");
        await closed;
      },
      printed: (pattern: RegExp) => until(() => pattern.exec(output)?.at(-1)),
      succeeded: async (): Promise<string> => {
        assert.deepEqual(await closed, [0, null], output);
        return output;
      },
    };
  };
  await start(node, join(projectRoot, "node_modules/.bin/tsc")).succeeded();
  return start;
}

test("the SaaS passes its own tests, and runs as a web process with a worker", async (t) => {
  const start = await compile(t, "saas");
  assert.match(await start(node, "dist/saas.test.js").succeeded(), /pass [1-9]/);

  const web = start(node, "dist/web.js", { PORT: "0", CONSOLE_PORT: "0", GRPC_PORT: "0" });
  const url = await web.printed(/App: (\S+)\n/);
  const port = await web.printed(/Workers: \S+:(\d+)\n/);
  const worker = start(node, "dist/worker.js", { GRPC_PORT: port });
  const post = async (path: string) => (await fetch(url + path, { method: "POST" })).json();
  await post("/signup?user=ann");
  assert.equal(await post("/subscribe?user=ann"), true);
  await post("/notes?user=ann&text=Tea");
  assert.deepEqual(await post("/export?user=ann"), ["Tea"]);
  await worker.printed(/webhook to ann: \{"plan":"pro"\}/);
  await worker.printed(/charge ann/);
  for (const program of [worker, web]) {
    program.stop();
    await program.succeeded();
  }
});

test("the agent passes its own tests, and runs as a web process", async (t) => {
  const start = await compile(t, "agent");
  assert.match(await start(node, "dist/agent.test.js").succeeded(), /pass [1-9]/);

  await t.test("a browser resumes after kill -9", { skip: skipWithoutBrowser }, async () => {
    const browser = await startBrowser();
    t.after(() => browser.close());
    const page = await browser.newPage();
    page.setDefaultTimeout(120_000);
    const click = (name: string) => page.getByRole("button", { name }).click();
    const paragraphs = () => page.getByRole("log").locator("p").allInnerTexts();
    const port = String(await freePort());
    const serve = (wordMs: number) =>
      start(node, "dist/web.js", { PORT: port, WORD_MS: String(wordMs) });
    const request = [
      "Let me look up the order.",
      "Order 17 cost 30 euros. A refund needs approval.",
      "Allow refund(17)?",
    ];

    const first = serve(0);
    await page.goto(await first.printed(/App: (\S+)\n/));
    await click("Send");
    await page.waitForURL(/\?id=/);
    await untilEqual(paragraphs, request);
    await first.kill();

    // This model stalls after one word, so the second kill interrupts the step after the refund.
    const second = serve(3_600_000);
    await second.printed(/App: /);
    await click("Approve");
    // If the server ignored Last-Event-ID, the earlier paragraphs would now have their text twice.
    await untilEqual(paragraphs, [...request, "Order"]);
    await second.kill();

    const third = serve(0);
    await untilEqual(() => page.getByRole("status").textContent(), "Done");
    // A repeated refund would report that there is nothing to refund.
    assert.deepEqual(await paragraphs(), [
      ...request,
      "Order 17 is refunded. Thank you for waiting.",
    ]);
    third.stop();
    await third.succeeded();
  });
});

test("the Python worker reports progress, a result and a permanent failure", async (t) => {
  const python = requirePython(t, "redis");
  if (python === undefined) return;
  const start = await compile(t, "python-worker");
  const producer = start(node, "dist/producer.js", { RESP_PORT: "0" });
  const port = await producer.printed(/:(\d+)\n/);
  start(python, "src/worker.py", { ...pythonEnvironment(), RESP_PORT: port });
  const expected =
    /progress: \{ page: 2, of: 2 \}\nwords: 10\n.*failed: PermanentError: The document has no pages/;
  assert.match(await producer.succeeded(), expected);
});

test("the sensor example prints what its README shows", async (t) => {
  const start = await compile(t, "sensors");
  const readme = readFileSync(join(projectRoot, "examples/sensors/README.md"), "utf8");
  const expected = /```text\n([^`]+)/.exec(readme)?.[1];
  assert.equal(await start(node, "dist/sensors.js").succeeded(), expected);
});
