/**
 * Workers increment a counter for each event in the transaction that acknowledges it. Each event
 * must be counted exactly once despite failures of workers, transactions, disk and process.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CronosError } from "../../src/base/errors.ts";
import type { EncodedDelivery } from "../../src/engine/events/encoded-events.ts";
import type { Engine } from "../../src/engine/engine.ts";
import { decodeEvent } from "../../src/models/events/messages/stored-event.ts";
import { incrementString } from "../../src/models/keys/strings.ts";
import { waitForIdle } from "../support/engine-fixture.ts";
import { SimulatedNode } from "../support/simulated-node.ts";
import { reportSeedOnFailure, rounds, seeds } from "../support/torture.ts";

const topic = "t";
const group = "g";
const ackTimeoutMs = 400;
/** The simulated time allowed for all events to finish once faults have stopped. */
const patienceMs = 3_600_000;

/** An event that a local or remote consumer is handling. */
interface Job {
  readonly id: string;
  readonly deliveryId: string;
}

type Count = (db: Engine, job: Job) => Promise<unknown>;

class CountedWork {
  readonly node: SimulatedNode;
  readonly published: string[] = [];
  /** The counts of transaction outcomes, for failure messages. */
  readonly outcomes = new Map<string, number>();
  #db: Engine | undefined;
  #life = 0;
  /** Once this is set, no more faults are injected and all consumers are fast. */
  #isCalm = false;

  constructor(seed: number) {
    this.node = new SimulatedNode(seed);
  }

  get db(): Engine {
    assert.ok(this.#db);
    return this.#db;
  }

  async open(): Promise<void> {
    this.#db = await this.node.open();
    await waitForIdle();
  }

  async advance(ms: number): Promise<void> {
    await this.node.clock.advance(ms);
    await waitForIdle();
  }

  async publish(count: number): Promise<void> {
    for (let n = 0; n < count; n++) {
      const id = `e${this.published.length}`;
      const at = this.node.clock.now() + this.node.random.below(500);
      this.published.push(id);
      await this.#persist(() => this.db.events.publish({ topic, id, at, payload: "x" }));
    }
  }

  /** Kills the process, regardless of any requests in flight. */
  async die(): Promise<void> {
    this.#life++;
    this.node.die(this.#isOneIn(2) ? "kill" : "power loss", this.node.random.below(2000));
    await this.open();
  }

  calmDown(): void {
    this.#isCalm = true;
  }

  /** Starts a worker in the database's process. */
  work(): void {
    const life = this.#life;
    const options = { topic, group, concurrency: 3, timeoutMs: 300, onFailure: () => {} };
    const worker = this.db.events.work(options, (event) => this.#handle(event, life));
    // The worker gives up if the disk fails while it subscribes.
    worker.done.catch(() => undefined);
  }

  /** Starts a consumer that settles deliveries by their ids, as a remote client does. */
  async subscribe(): Promise<void> {
    const life = this.#life;
    const deliver = (delivery: EncodedDelivery): boolean => {
      const [event] = delivery.events;
      assert.ok(event);
      const job = { id: decodeEvent(event).id, deliveryId: delivery.deliveryId };
      this.#handle(job, life).catch(() => undefined);
      return true;
    };
    const options = { topic, group, handlers: 2, batchSize: 1 };
    const subscriber = { deliver, ended: () => undefined };
    const subscription = await this.#persist(() => {
      return this.db.events.subscribeEncoded(options, subscriber);
    });
    const leaveAfter = 1 + this.node.random.below(3000);
    this.node.clock.after(leaveAfter, () => void subscription.close().catch(() => undefined));
  }

  /** Works for a while, then counts the event, perhaps more than once. */
  async #handle(job: Job, life: number): Promise<void> {
    const { random } = this.node;
    if (!this.#isCalm) await this.#wait(random.below(ackTimeoutMs * 1.5));
    let isCounted = false;
    for (let left = this.#isOneIn(4) ? 2 : 1; left > 0; left--) {
      if (life !== this.#life) return new Promise(() => {});
      const count = [inFunction, inSession, this.#isCalm ? inFunction : rolledBack];
      const counted = (count[random.below(count.length)] as Count)(this.db, job);
      isCounted = (await this.#succeeds(counted)) || isCounted;
    }
    // Throw, because a worker would acknowledge the event if the handler returned.
    if (!isCounted) throw new Error("Not counted");
  }

  /** Retries a call until it no longer fails because of the disk. */
  async #persist<T>(ask: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await ask();
      } catch {
        await this.advance(600);
      }
    }
  }

  async #succeeds(counted: Promise<unknown>): Promise<boolean> {
    try {
      await counted;
      this.#add("counted");
      return true;
    } catch (error) {
      this.#add(error instanceof CronosError ? error.code : String(error));
      return false;
    }
  }

  #add(outcome: string): void {
    this.outcomes.set(outcome, (this.outcomes.get(outcome) ?? 0) + 1);
  }

  #isOneIn(count: number): boolean {
    return this.node.random.below(count) === 0;
  }

  #wait(ms: number): Promise<void> {
    return new Promise((resolve) => this.node.clock.after(ms, resolve));
  }
}

const inFunction: Count = (db, job) => {
  return db.transact((tx) => {
    tx.keys().increment("all");
    tx.events.ack(job);
    tx.keys().increment(job.id);
  });
};

/** Counts as BEGIN … COMMIT does, where the acknowledgement is validated at commit. */
const inSession: Count = async (db, { id, deliveryId }) => {
  const session = db.openSession();
  session.begin();
  const { transaction } = session;
  session.writeAtCommit((tx) => db.eventsIn(tx, session.namespace.id).ack(deliveryId));
  for (const key of [id, "all"]) {
    session.write((tx) => incrementString(tx, session.keys(), { key, by: 1n }));
  }
  await waitForIdle(1);
  await transaction?.commit();
};

const rolledBack: Count = (db, job) => {
  return db.transact((tx) => {
    tx.keys().increment("all");
    tx.events.ack(job);
    throw new Error("Rolled back");
  });
};

async function run(seed: number): Promise<void> {
  const world = new CountedWork(seed);
  const { node, published } = world;
  const { random } = node;
  await world.open();
  const settings = { partitions: 2, ackTimeoutMs, retryBackoffMs: 20, maxAttempts: 10_000 };
  await world.db.events.configureTopic(topic, settings);
  for (let step = rounds(25, 60); step > 0; step--) {
    const choice = random.below(10);
    if (choice < 3) await world.publish(1 + random.below(8));
    else if (choice < 5) world.work();
    else if (choice < 7) await world.subscribe();
    else if (choice < 8) await world.die();
    else if (choice < 9) node.disk.failNext(random.below(2) === 0 ? "write" : "sync", "EIO");
    // Give the log time to recover from a failure before it is used again.
    await world.advance(600 + random.below(600));
  }
  world.calmDown();
  world.work();
  await world.advance(patienceMs);
  const keys = await Promise.all(published.map(async (id) => String(await world.db.keys.get(id))));
  const told = JSON.stringify(Object.fromEntries(world.outcomes));
  assert.deepEqual(
    keys,
    Array.from(published, () => "1"),
    told,
  );
  assert.equal(Number((await world.db.keys.get("all")) ?? 0), published.length, told);
  await world.db.close();
}

test("the writes of a transaction that acknowledges an event are applied exactly once", async () => {
  for (const seed of seeds(10, 500)) await reportSeedOnFailure(seed, () => run(seed));
});
