import assert from "node:assert/strict";
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { must } from "../base/assert.ts";
import { cacheDirectory, loadScript } from "./code-cache.ts";

function installed(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-code-cache-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "program.cjs");
  const directory = join(folder, "cache/cronosdb");
  const install = (answer: string): void => {
    writeFileSync(path, `exports.answer = () => "${answer}" + require("node:path").sep;`);
  };
  install("one");
  return {
    folder,
    directory,
    install,
    path,
    file: () => join(directory, must(readdirSync(directory)[0])),
    /** Returns the script's result, and whether its code came from the cache. */
    start(variant = "serve") {
      const script = loadScript(path, { directory, variant });
      const answer = (script.exports as { answer(): string }).answer();
      script.saveCache();
      return [answer, script.isFromCache];
    },
  };
}

test("loadScript() uses the cache from the second start on, for each variant", (t) => {
  const { start, directory, file } = installed(t);
  assert.deepEqual(
    [start(), start()],
    [
      ["one/", false],
      ["one/", true],
    ],
  );
  assert.deepEqual(
    [start("command"), start("command")],
    [
      ["one/", false],
      ["one/", true],
    ],
  );
  assert.equal(statSync(directory).mode & 0o777, 0o700);
  assert.equal(statSync(file()).mode & 0o777, 0o600);
});

test("a changed script of the same length does not run its old code", (t) => {
  const { start, install, path, directory } = installed(t);
  start();
  install("two");
  utimesSync(path, 1, 1);
  assert.deepEqual(
    [start(), start()],
    [
      ["two/", false],
      ["two/", true],
    ],
  );
  assert.equal(readdirSync(directory).length, 1);
});

test("a damaged or truncated cache is replaced", (t) => {
  const { start, file } = installed(t);
  start();
  const whole = readFileSync(file());
  for (let at = 0; at < whole.length; at += 37) {
    const flipped = whole.map((byte, index) => (index === at ? byte ^ 1 : byte));
    for (const bytes of [flipped, whole.subarray(0, at)]) {
      writeFileSync(file(), bytes);
      assert.deepEqual(
        [start(), start()],
        [
          ["one/", false],
          ["one/", true],
        ],
        `byte ${at}`,
      );
    }
  }
});

test("a directory that others can write to, or a link to one, is not used", (t) => {
  const { start, directory, file, folder } = installed(t);
  start();
  chmodSync(directory, 0o770);
  assert.deepEqual(start(), ["one/", false]);
  rmSync(file());
  start();
  assert.deepEqual(readdirSync(directory), []);
  rmSync(directory, { recursive: true });
  mkdirSync(join(folder, "elsewhere"), { mode: 0o700 });
  symlinkSync(join(folder, "elsewhere"), directory);
  start();
  assert.deepEqual(readdirSync(directory), []);
});

test("a script runs where no cache can be written", (t) => {
  const { start, folder } = installed(t);
  writeFileSync(join(folder, "cache"), "not a directory");
  assert.deepEqual(
    [start(), start()],
    [
      ["one/", false],
      ["one/", false],
    ],
  );
});

test("the number of cache files is limited", (t) => {
  const { start, directory } = installed(t);
  for (let variant = 0; variant < 20; variant++) start(`v${variant}`);
  assert.equal(readdirSync(directory).length, 16);
});

test("a cache file that others can write to is not used", (t) => {
  const { start, file } = installed(t);
  start();
  chmodSync(file(), 0o606);
  assert.deepEqual(
    [start(), start()],
    [
      ["one/", false],
      ["one/", true],
    ],
  );
});

test("cacheDirectory() is in XDG_CACHE_HOME, an existing ~/.cache, or the temporary one", (t) => {
  const { folder: HOME } = installed(t);
  const temporary = join(tmpdir(), `cronosdb-cache-${process.geteuid?.()}`);
  assert.equal(cacheDirectory({ HOME, XDG_CACHE_HOME: "/var/cache" }), "/var/cache/cronosdb");
  assert.equal(cacheDirectory({ HOME, XDG_CACHE_HOME: "relative" }), temporary);
  assert.equal(cacheDirectory({}), temporary);
  mkdirSync(join(HOME, ".cache"), { mode: 0o700 });
  assert.equal(cacheDirectory({ HOME }), join(HOME, ".cache/cronosdb"));
  assert.equal(cacheDirectory({ HOME, NODE_DISABLE_COMPILE_CACHE: "1" }), undefined);
});
