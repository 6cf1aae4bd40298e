/** An in-memory shard with the keys model, active expiry and a simulated clock. */
import { Keyspace } from "../../src/models/keys/rows.ts";
import { createCollectionIdGenerator } from "../../src/models/keys/collection-ids.ts";
import { ExpiryRunner } from "../../src/models/keys/expiry-runner.ts";
import type { KeyOperationContext, KeyWatcher } from "../../src/models/keys/keys.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import type { Transaction } from "../../src/shard/transaction.ts";
import type { TestShard } from "./test-shard.ts";
import { openTestShard, nextTick } from "./test-shard.ts";

/** The number of event loop ticks after which pending writes are durable. */
const ticksUntilIdle = 6;

export interface KeysFixture extends TestShard {
  /** The keyspace notifications, as "event key". */
  readonly told: string[];
  readonly errors: unknown[];
  /** Returns the context for operations in a namespace at the current time. */
  context(namespaceId?: number): KeyOperationContext;
  /** Runs one operation. */
  run<T>(operation: (tx: Transaction, keys: KeyOperationContext) => T): T;
  /** Advances the clock and waits for the work that this triggers. */
  pass(ms: number): Promise<void>;
}

export async function keysFixture(): Promise<KeysFixture> {
  const parts = await openTestShard();
  const { shard, clock } = parts;
  const told: string[] = [];
  const errors: unknown[] = [];
  const spaces = new Map<number, Keyspace>();
  const runner = new ExpiryRunner({
    clock,
    shard,
    contextOf: (namespaceId) => context(namespaceId),
    onError: (error) => errors.push(error),
  });
  const watcher: KeyWatcher = {
    reads: { hits: 0, misses: 0 },
    newId: createCollectionIdGenerator(clock, new SeededRandom(1)),
    enabled: true,
    changed: ({ event, key }) => {
      if (event !== "new") told.push(`${event} ${key}`);
    },
    get nextExpiry() {
      return runner.nextExpiry;
    },
    expiryAdded: () => runner.backlog.added(1),
    expiresAt: (time) => runner.expiresAt(time),
  };
  return { ...parts, told, errors, context, run, pass };

  function context(namespaceId = 0): KeyOperationContext {
    let space = spaces.get(namespaceId);
    if (space === undefined) spaces.set(namespaceId, (space = new Keyspace(namespaceId)));
    return { space, now: clock.now(), watcher };
  }

  function run<T>(operation: (tx: Transaction, keys: KeyOperationContext) => T): T {
    return shard.run((tx) => operation(tx, context()));
  }

  async function pass(ms: number): Promise<void> {
    await clock.advance(ms);
    for (let turns = 0; turns < ticksUntilIdle; turns++) await nextTick();
  }
}
