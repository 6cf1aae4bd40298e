/**
 * A shard with an in-memory log and base tree and a simulated clock, which tests can delay, fail
 * and inspect. These parts outlive the shard, so it can be reopened on them.
 */
import type { TestContext } from "node:test";
import { isCronosError } from "../../src/base/errors.ts";
import type { ErrorCode } from "../../src/base/errors.ts";
import { epoch } from "../../src/base/ids.ts";
import type { Key } from "../../src/base/key.ts";
import { MemoryLog } from "../../src/log/memory/memory-log.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { Shard } from "../../src/shard/shard.ts";
import type { ShardOptions } from "../../src/shard/shard-options.ts";
import type { ReadView } from "../../src/store/base-tree.ts";
import { MemoryTreeStorage, openMemoryTree } from "../../src/store/memory/memory-tree.ts";

export interface TestShard {
  readonly log: MemoryLog;
  readonly storage: MemoryTreeStorage;
  readonly clock: SimulatedClock;
  readonly shard: Shard;
}

/** Opens a shard. Pass the `parts` of a closed or abandoned shard to recover its data. */
export async function openTestShard(
  options: Partial<ShardOptions> = {},
  parts: Partial<Omit<TestShard, "shard">> = {},
): Promise<TestShard> {
  const { log = new MemoryLog(), clock = new SimulatedClock() } = parts;
  const { storage = new MemoryTreeStorage() } = parts;
  const shard = await Shard.open({
    log,
    base: openMemoryTree(storage),
    clock,
    epoch: epoch(1),
    groupCommit: true,
    memtableBytesMax: 1024 * 1024,
    ...options,
  });
  return { log, storage, clock, shard };
}

/** Lowers the size limit of an operation on all shards that the test opens. */
export function limitOperations(t: TestContext, operationBytesMax: number): void {
  const open = Shard.open.bind(Shard);
  t.mock.method(Shard, "open", (options: ShardOptions) => open({ ...options, operationBytesMax }));
}

/** Opens a shard in which each of the given keys has the value "0". */
export async function openWithRows(...keys: Key[]): Promise<TestShard> {
  const parts = await openTestShard();
  await parts.shard.execute((tx) => {
    for (const key of keys) tx.put(key, bytes("0"));
  });
  return parts;
}

/** Yields to the event loop for one tick. */
export function nextTick(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** Formats all rows as "key=value key=value". */
export function formatRows(view: ReadView): string {
  return Array.from(view.range("", undefined), ([key, value]) => `${key}=${text(value)}`).join(" ");
}

export function bytes(content: string): Uint8Array {
  return Buffer.from(content);
}

/** Returns a value as text, or "none" for a missing row. */
export function text(value: Uint8Array | undefined): string {
  return value === undefined ? "none" : Buffer.from(value).toString();
}

/** Returns a predicate for assert.throws() or assert.rejects() that matches an error code. */
export function hasCode(code: ErrorCode): (error: unknown) => boolean {
  return (error) => isCronosError(error, code);
}
