/** Whatever goes wrong in a test process must fail the run. */
import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { until } from "../../test/support/until.ts";
import { projectRoot } from "../source-tree.ts";
import { runProcess } from "./run-process.ts";
import type { ProcessOptions } from "./run-process.ts";
import { failuresOf } from "./summary.ts";

/** Runs a test file for each text in one process. */
function run(t: TestContext, texts: readonly string[], options: Partial<ProcessOptions> = {}) {
  const folder = mkdtempSync(join(projectRoot, "dist/sample-tests-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const files = texts.map((text, n) => {
    const path = join(folder, `${n}.test.js`);
    writeFileSync(path, `import { after, before, test } from "node:test";\n${text}`);
    return relative(join(projectRoot, "dist"), path).replace(/\.js$/, ".ts");
  });
  return runProcess(files, { environment: { TEST_SEED: "42" }, ...options });
}

test("runProcess() reports each test with its file, and the time of each file", async (t) => {
  const result = await run(t, [
    'test("a", () => {}); test("b", (t) => t.skip("no server"));',
    'test("c", (t) => t.test("d", () => { throw new Error("wrong"); }));',
  ]);
  const [first, second] = result.files;
  assert.deepEqual(
    result.tests.map(({ file, name, outcome }) => [file, name, outcome]),
    [
      [first, "a", "passed"],
      [first, "b", "skipped"],
      [second, "d", "failed"],
    ],
  );
  assert.deepEqual(
    result.times.map(({ file }) => file),
    result.files,
  );
  assert.match(failuresOf([result])[0]?.text ?? "", /^Error: wrong/);
});

test("runProcess() loads files with and without a top-level await", async (t) => {
  const plain = 'import "../src/base/key.js"; test("a", () => {});';
  const awaiting = `await new Promise(setImmediate); ${plain}`;
  const { tests, files } = await run(t, [awaiting, plain, awaiting]);
  const expected = files.map((file) => [file, "passed"]);
  assert.deepEqual(
    tests.map(({ file, outcome }) => [file, outcome]),
    expected,
  );
});

test("runProcess() leaves no hook on promises from one file to the next", async (t) => {
  const text = `
    import assert from "node:assert/strict";
    import { AsyncLocalStorage } from "node:async_hooks";
    const storage = (globalThis.storage ??= new AsyncLocalStorage());
    test("a", async () => {
      await new Promise(setImmediate);
      assert.deepEqual(Object.getOwnPropertySymbols(Promise.resolve()), []);
      assert.equal(await storage.run(7, () => Promise.resolve().then(() => storage.getStore())), 7);
    });`;
  assert.deepEqual(failuresOf([await run(t, [text, text])]), []);
});

test("runProcess() releases what a finished test has given to t.after()", async (t) => {
  const text = `
    import assert from "node:assert/strict";
    const calls = [];
    let database;
    test("a", (t) => {
      const opened = { name: "closed" };
      database = new WeakRef(opened);
      t.after(async () => calls.push(await opened.name));
      t.after((_, done) => setImmediate(() => done(void calls.push("called back"))));
    });
    test("b", async () => {
      await new Promise(setImmediate);
      gc();
      assert.deepEqual([calls, database.deref()], [["closed", "called back"], undefined]);
    });`;
  assert.deepEqual(failuresOf([await run(t, [text], { nodeOptions: ["--expose-gc"] })]), []);
});

const never = "new Promise(() => {})";
const faults: Readonly<Record<string, readonly [text: string, expected: RegExp]>> = {
  "a file that does not load": ['throw new Error("at load")', /at load/],
  "a hook that fails": ['after(() => { throw new Error("hook"); }); test("a", () => {});', /hook/],
  "a cleanup that fails": ['test("a", (t) => t.after(() => Promise.reject("late")));', /late/],
  "after() inside a test": ['test("a", () => after(() => {}));', /expected t\.after\(\)/],
  "an uncaught error": [
    `test("a", () => { setImmediate(() => { throw new Error("late"); }); return ${never}; });`,
    /uncaught error: Error: late/,
  ],
  "a rejection after its test": [
    'test("a", () => void Promise.reject(new Error("lost")));',
    /uncaught error: Error: lost/,
  ],
  "an early exit with status 0": ['test("a", () => process.exit(0));', /before its last test/],
  "a crash": ['test("a", () => process.kill(process.pid, "SIGKILL"));', /ended with SIGKILL/],
  "a message that was extended": [
    'test("a", () => { const error = new Error("x"); error.message = "seed 7"; throw error; });',
    /seed 7/,
  ],
};

for (const [name, [text, expected]] of Object.entries(faults)) {
  test(`runProcess() reports ${name}`, async (t) => {
    const failures = failuresOf([await run(t, [text])]);
    assert.match(failures.map((failure) => failure.text).join("\n"), expected);
  });
}

test("runProcess() ends a process that hangs", async (t) => {
  const result = await run(t, [`test("a", () => ${never});`], { fileMsMax: 100 });
  assert.match(failuresOf([result])[0]?.text ?? "", /no file ended within 100 ms/);
});

test("runProcess() names what keeps a process alive after its last test", async (t) => {
  const text = 'test("a", () => void setInterval(() => {}, 1000));';
  const result = await run(t, [text], { environment: { TEST_EXIT_MS: "1" } });
  assert.match(failuresOf([result])[0]?.text ?? "", /left something running: .*Timeout/);
});

test("runProcess() says where leftover timers and handles come from", async (t) => {
  const text = `
    import { createServer } from "node:net";
    function reconnect() { setTimeout(reconnect, 1); }
    test("a", () => {
      reconnect();
      setInterval(function poll() {}, 1);
      createServer().listen(0, "127.0.0.1");
    });`;
  // Timers fire in the order of their deadlines, however late.
  const result = await run(t, [text], { environment: { TEST_EXIT_MS: "20" } });
  const message = failuresOf([result])[0]?.text ?? "";
  assert.match(message, /A timer of 1 ms created\n.*reconnect.*0\.test\.js/);
  assert.match(message, /A timer of 1 ms that calls function poll/);
  assert.match(message, /A server at .*127\.0\.0\.1/);
});

test("runProcess() ends what a test has left running", async (t) => {
  const { output } = await run(t, [
    `
    import { spawn } from "node:child_process";
    const args = ["-e", "setInterval(() => {}, 1000)"];
    const child = spawn(process.execPath, args, { stdio: "ignore" });
    child.unref();
    test("a", () => console.log(child.pid));
  `,
  ]);
  const status = `/proc/${Number(/^\d+$/m.exec(output)?.[0])}/status`;
  assert.doesNotMatch(status, /NaN/);
  const isZombie = (): boolean => /^State:\s+Z/m.test(readFileSync(status, "utf8"));
  await until(() => {
    try {
      return isZombie();
    } catch {
      return !existsSync(status);
    }
  });
});

test("properties get the seed of the run", async (t) => {
  const property = "fc.assert(fc.property(fc.nat(), () => false))";
  const result = await run(t, [`import fc from "fast-check"; test("a", () => ${property});`]);
  assert.match(failuresOf([result])[0]?.text ?? "", /seed: 42,/);
});
