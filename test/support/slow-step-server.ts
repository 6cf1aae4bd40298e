/**
 * Runs `cronosdb` with a fault: whenever the file SLOW_STEP_MARKER appears, the next writer or InfluxQL
 * query waits for a timer and then holds the thread.
 */
import { spawnSync } from "node:child_process";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../src/base/assert.ts";
import { runProgram } from "../../src/cli/program.ts";
import { QueryService } from "../../src/engine/series/statements/query-service.ts";
import { Shard } from "../../src/shard/shard.ts";
import { scenarioPause } from "./scenario-pause.ts";

const HELD_MS = 250;
const marker = must(process.env["SLOW_STEP_MARKER"]);

function holdIfMarked(): Promise<void> | undefined {
  if (!existsSync(marker)) return undefined;
  rmSync(marker);
  return scenarioPause(20).then(() => {
    spawnSync("sleep", [String(HELD_MS / 1000)]);
  });
}

const { room } = Shard.prototype;
Shard.prototype.room = function (this: Shard, namespace) {
  return holdIfMarked() ?? room.call(this, namespace);
};

const { run } = QueryService.prototype;
QueryService.prototype.run = async function* (this: QueryService, request) {
  await holdIfMarked();
  yield* run.call(this, request);
};

await runProgram("0.0.0", {
  consoleFolder: join(import.meta.dirname, "../../console"),
  leaseProgram: join(import.meta.dirname, "../../lib/lease-thread.cjs"),
  onStarted: () => {},
});
