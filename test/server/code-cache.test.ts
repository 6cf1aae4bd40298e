/** V8 rejects a cache silently, for instance after a change of its flags; it is then rewritten. */
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { runCommand, ServerProcess } from "../support/server-process.ts";

test("servers, shards and commands accept the code caches of their first start", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-code-cache-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const environment = { XDG_CACHE_HOME: folder };
  const caches = () =>
    readdirSync(join(folder, "cronosdb"))
      .toSorted()
      .map((name) => {
        const { mtimeMs, size } = statSync(join(folder, "cronosdb", name));
        return { variant: name.split("-")[0], mtimeMs, size };
      });
  const useWith = async (processes: string): Promise<void> => {
    const directory = join(folder, `data-${processes}`);
    const flags = ["--processes", processes];
    const server = await ServerProcess.start(directory, flags, { environment });
    assert.equal((await server.stop()).code, 0);
    assert.equal((await runCommand(["inspect", directory], environment)).code, 0);
  };
  await useWith("1");
  const first = caches();
  assert.deepEqual(
    first.map(({ variant }) => variant),
    ["command", "serve"],
  );
  await useWith("2");
  assert.deepEqual(caches(), first);
});
