import assert from "node:assert/strict";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { isCronosError } from "../base/errors.ts";
import { listenOnLockSocket } from "./lock-socket.ts";
import { lockDirectory } from "./real-disk-lock.ts";

test("lockDirectory() has one holder at a time, however many take over", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-lock-"));
  t.after(() => rm(directory, { recursive: true }));
  let holders = 0;
  let taken = 0;
  const contend = async (): Promise<void> => {
    for (let round = 0; round < 40; round++) {
      let die = async (): Promise<void> => {};
      const listen: typeof listenOnLockSocket = async (...where) =>
        (die = await listenOnLockSocket(...where));
      try {
        await lockDirectory(directory, { listen });
      } catch (error) {
        assert.ok(isCronosError(error, "LOCKED"));
        continue;
      }
      taken++;
      assert.equal(++holders, 1);
      await readdir(directory);
      assert.equal(holders--, 1);
      // Simulate a killed process, which leaves its LOCK file behind.
      await die();
    }
  };
  await Promise.all(Array.from({ length: 8 }, contend));
  assert.ok(taken > 20, `taken ${taken} times`);
  await (
    await lockDirectory(directory)
  )();
  assert.deepEqual(await readdir(directory), []);
});
