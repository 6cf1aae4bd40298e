import assert from "node:assert/strict";
import { test } from "node:test";
import { noFaults, SimulatedStream, untilSettled } from "../../../test/support/simulated-stream.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { openJetstreamLog } from "../../log/jetstream/jetstream-log.ts";
import type { Log } from "../../log/log.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { SimulatedDisk } from "../../ports/simulated-disk.ts";
import type { BackupEndPosition } from "./increment.ts";
import { createNodeBackup } from "./node-backup.ts";
import { readBackup } from "./read-backup.ts";
import type { BackupSummary } from "./read-backup.ts";

/**
 * Sets up a log that leaders write, and a node with an empty store that reads it from stale
 * servers.
 */
class World {
  readonly clock = new SimulatedClock();
  readonly #random = new SeededRandom(7);
  readonly #stream = new SimulatedStream();
  #epoch = 0;
  #log: Log | undefined;
  holds = 0;

  /** Makes a new leader write the given number of records. */
  async write(count: number): Promise<Log> {
    const { clock } = this;
    const stream = this.#stream.connect({ clock, random: this.#random, faults: noFaults });
    const own = { stream, clock, random: this.#random, epoch: epoch(++this.#epoch) };
    const log = await untilSettled(clock, openJetstreamLog(own));
    for (let left = count; left > 0; left--) {
      const record = { index: logIndex(log.head + 1), time: clock.now(), epoch: own.epoch };
      await untilSettled(clock, log.append({ ...record, chunks: [Buffer.alloc(68)] }));
    }
    this.#log = log;
    return log;
  }

  backup(since?: BackupEndPosition): Promise<BackupSummary> {
    const { clock } = this;
    const faults = { ...noFaults, staleRead: 0.3, noAnswerToRead: 0.1 };
    const stream = this.#stream.connect({ clock, random: this.#random, faults });
    const holdLog = () => {
      this.holds++;
      const release = (): void => void this.holds--;
      return { stream, wholeFrom: 0, newest: this.#log?.head ?? 0, release };
    };
    const parts = { disk: new SimulatedDisk(this.#random), clock, holdLog };
    const chunks = createNodeBackup("/data", parts, since);
    return untilSettled(clock, readBackup({ name: "x", chunks }));
  }
}

function shown({ last, bytes, isIncrement }: BackupSummary): string {
  return `${bytes / 100} records up to ${last.index}${isIncrement ? ", increment" : ""}`;
}

test("createNodeBackup() includes all leaders' records, and increments include later ones", async () => {
  const world = new World();
  assert.equal(shown(await world.backup()), "0 records up to 0");
  await world.write(3);
  await world.write(2);
  const full = await world.backup();
  assert.equal(shown(full), "5 records up to 5");
  assert.equal(shown(await world.backup(full.last)), "0 records up to 5, increment");
  const log = await world.write(4);
  for (const first of [1, 5, 6]) {
    await untilSettled(world.clock, log.trim(logIndex(first)));
    assert.equal(shown(await world.backup(full.last)), "4 records up to 9, increment");
  }
  assert.equal(world.holds, 0);
});

test("createNodeBackup() reports a log that is too short or from another database", async () => {
  const world = new World();
  await world.write(2);
  const { last } = await world.backup();
  const log = await world.write(4);
  for (const other of [
    { ...last, chain: last.chain + 1 },
    { ...last, index: 99 },
  ]) {
    await assert.rejects(world.backup(other), /is of another database/);
  }
  await untilSettled(world.clock, log.trim(logIndex(5)));
  await assert.rejects(world.backup(last), /begins with record 5, .* ends with 2\. .*--log-keep/);
  await assert.rejects(world.backup(), /log was trimmed during the backup.*--log-keep/);
  assert.equal(world.holds, 0);
});
