/** Tests that subscriptions send every point at least once, across failures and restarts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seriesBatch } from "../../../../test/support/series-batch.ts";
import { openSeriesEngine } from "../../../../test/support/series-engine.ts";
import { openTestShard, nextTick } from "../../../../test/support/test-shard.ts";
import type { TestShard } from "../../../../test/support/test-shard.ts";
import {
  catalogObjectKindCodes,
  CatalogObjectStore,
} from "../../../models/series/catalog/catalog-objects.ts";
import { SeriesStorage } from "../../../models/series/points/storage.ts";
import { backgroundPacerOf } from "../../../ports/background-pacer.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { SeriesWriteFeed } from "../results/series-feed.ts";
import type { StoredSubscription } from "../state/definition-contents.ts";
import { SubscriptionSender } from "./subscription-sender.ts";

class Fixture {
  readonly parts: TestShard;
  readonly sent: string[] = [];
  readonly warnings: string[] = [];
  /** The destinations that currently reject points. */
  readonly down = new Set<string>();
  readonly sender: SubscriptionSender;
  readonly #definitions: CatalogObjectStore<StoredSubscription>;
  readonly #storage: SeriesStorage;

  constructor(parts: TestShard) {
    this.parts = parts;
    const { shard, clock } = parts;
    this.#storage = new SeriesStorage({ shard, clock, onError: assert.ifError });
    this.#definitions = new CatalogObjectStore(catalogObjectKindCodes.subscription, shard.tip);
    this.sender = new SubscriptionSender({
      shard,
      clock,
      random: new SeededRandom(1),
      feed: new SeriesWriteFeed(shard, { clock }),
      definitions: this.#definitions,
      reads: () => true,
      policyIdOf: () => 1,
      filter: () =>
        async function* (batches) {
          const rows = batches.flatMap(({ nanos }) => Array.from(nanos, (at) => [BigInt(at), 1]));
          const columns = { columns: ["time", "v"], types: ["time", "float"] as const };
          yield { name: "m", tags: [], ...columns, rows, isPartial: false };
        },
      send: async (destination, lines) => {
        if (this.down.has(destination)) throw new Error("refused");
        this.sent.push(`${destination} ${lines.trim()}`);
      },
      shown: ({ name }) => `"${name}"`,
      warn: (message) => this.warnings.push(message),
    });
    this.sender.changed();
  }

  async define(mode: "ALL" | "ANY", destinations: readonly string[]): Promise<void> {
    const content = { policy: "autogen", mode, destinations };
    const { shard } = this.parts;
    await shard.execute((tx) => {
      this.#definitions.put(tx, { databaseId: 1, name: "s", content });
    });
    this.sender.changed();
  }

  async drop(): Promise<void> {
    await this.parts.shard.execute((tx) => void this.#definitions.remove(tx, 1, "s"));
    this.sender.changed();
  }

  async write(time: bigint): Promise<void> {
    const batch = seriesBatch([{ seriesId: 1, time, fields: { 0: 1 } }]);
    await this.parts.shard.execute((tx) => this.#storage.write(tx, batch));
    await this.pass(0);
  }

  async pass(ms: number): Promise<void> {
    await this.parts.clock.advance(ms);
    for (let settling = 0; settling < 5; settling++) await nextTick();
  }

  taken(): string[] {
    return this.sent.splice(0).toSorted();
  }
}

test("a subscription with ALL sends to every destination, whatever another one does", async () => {
  const each = new Fixture(await openTestShard());
  await each.write(1n);
  await each.define("ALL", ["a", "b"]);
  each.down.add("b");
  await each.write(2n);
  await each.write(3n);
  assert.deepEqual(each.taken(), ["a m v=1 2", "a m v=1 3"]);
  each.down.clear();
  await each.pass(1000);
  assert.deepEqual(each.taken(), ["b m v=1 2", "b m v=1 3"]);
  assert.match(each.warnings[0] ?? "", /^Subscription "s" cannot send to b: .*refused/);
  await each.drop();
  await each.write(4n);
  assert.deepEqual(each.taken(), []);
});

test("the retry of a subscription waits for the pacer", async (t) => {
  const each = new Fixture(await openTestShard());
  await each.define("ALL", ["a"]);
  each.down.add("a");
  await each.write(1n);
  each.down.clear();
  let admit = (): void => {};
  const turn = new Promise<void>((resolve) => (admit = resolve));
  t.mock.method(backgroundPacerOf(each.parts.clock), "admit", () => turn);
  await each.pass(500);
  assert.deepEqual(each.taken(), []);
  admit();
  await each.pass(0);
  assert.deepEqual(each.taken(), ["a m v=1 1"]);
});

test("a subscription with ANY goes to the next destination when one fails", async () => {
  const each = new Fixture(await openTestShard());
  await each.define("ANY", ["a", "b"]);
  await each.write(1n);
  each.down.add("a");
  await each.write(2n);
  each.down.clear();
  await each.write(3n);
  assert.deepEqual(each.taken(), ["a m v=1 1", "b m v=1 2", "b m v=1 3"]);
});

test("a subscription resumes from its position after a restart", async () => {
  const before = new Fixture(await openTestShard());
  await before.define("ALL", ["a"]);
  await before.write(1n);
  await before.pass(1000);
  before.down.add("a");
  await before.write(2n);
  before.sender.close();
  await before.parts.shard.close();
  const after = new Fixture(await openTestShard({}, before.parts));
  await after.pass(0);
  await after.write(3n);
  assert.deepEqual(after.taken(), ["a m v=1 2", "a m v=1 3"]);
});

test("a subscription sends the writes that it missed, also after flushes", async () => {
  const before = new Fixture(await openTestShard());
  before.down.add("a");
  await before.define("ALL", ["a"]);
  await before.write(1n);
  await before.parts.shard.flush();
  await before.write(2n);
  await before.parts.shard.flush();
  before.sender.close();
  await before.parts.shard.close();
  const after = new Fixture(await openTestShard({}, before.parts));
  await after.pass(0);
  assert.deepEqual(after.taken(), ["a m v=1 1\nm v=1 2"]);
  await after.pass(1000);
  await after.parts.shard.flush();
  assert.equal(after.parts.log.first, after.parts.log.head, "only the kept position is left");
  assert.deepEqual(after.warnings, []);
});

test("a send error names the destination, without its password", async () => {
  const each = new Fixture(await openTestShard());
  const destinations = ["http://ann:secret@one:1", "http://ann:secret@two:2"];
  for (const destination of destinations) each.down.add(destination);
  await each.define("ANY", destinations);
  await each.write(1n);
  const told = ["one:1", "two:2"].map((host) => {
    return `Subscription "s" cannot send to http://ann:[REDACTED]@${host}: refused`;
  });
  assert.deepEqual(each.warnings, told);
  each.sender.close();
});

test("dropping a policy warns about the subscriptions that have unsent points", async (t) => {
  const db = await openSeriesEngine(async (destination) => {
    if (destination.includes("down")) throw new Error("refused");
  });
  t.after(() => db.engine.close());
  for (const name of ["up", "down"])
    await db.ask(`CREATE SUBSCRIPTION ${name} ON db.autogen DESTINATIONS ALL 'http://${name}:1'`);
  await db.write("cpu v=1 1");
  await db.write("cpu v=2 2");
  await db.ask("CREATE DATABASE other; DROP RETENTION POLICY autogen ON db; DROP DATABASE other");
  assert.deepEqual(
    db.warnings.filter((warning) => warning.includes("discards")),
    [
      'Subscription "down" on db discards the points that were not sent to http://down:1 yet: retention policy "autogen" was dropped',
    ],
  );
});
