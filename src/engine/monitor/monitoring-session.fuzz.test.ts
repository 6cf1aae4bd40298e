/**
 * Runs a random workload on a topic with two groups, kills and retention. Searches, timelines,
 * errors and tasks must agree with the state of each individual event.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { seeds } from "../../../test/support/torture.ts";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import type { Inbox } from "../../../test/support/engine-fixture.ts";
import { inspectStoredEvent } from "../../models/events/monitor/event-inspection.ts";
import type { EventInspection } from "../../models/events/monitor/event-inspection.ts";
import { eventStates } from "../../models/events/monitor/event-scan.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import type { EventState, StoredEvent } from "../events/events-api.ts";
import type { MonitoringSession } from "./monitoring-session.ts";
import type { FoundEvent, SearchQuery } from "./search-events.ts";
import { nonPrivateGroupsOfTopic } from "./access-filter.ts";

const topic = "t";
const groups = ["a", "b"];

interface Known {
  readonly id: string;
  readonly state: EventState;
  readonly dueAt: number;
  readonly color: string | undefined;
}

function placeOf(event: Pick<StoredEvent, "partition" | "offset"> | undefined): string {
  return `${event?.partition} ${event?.offset}`;
}

class World {
  readonly db: EngineFixture;
  readonly random: SeededRandom;
  readonly #ids: string[] = [];
  readonly #deadLetters = new Map<string, StoredEvent>();
  #inboxes: Inbox[] = [];

  constructor(db: EngineFixture, seed: number) {
    this.db = db;
    this.random = new SeededRandom(seed);
  }

  get monitor(): MonitoringSession {
    return this.db.engine.monitors.of("global");
  }

  pick<T>(items: readonly T[]): T {
    return items[this.random.below(items.length)] as T;
  }

  async subscribe(): Promise<void> {
    this.#inboxes = [];
    for (const group of groups) this.#inboxes.push(await this.db.subscribe({ group, credits: 3 }));
  }

  async step(): Promise<void> {
    const { db, random } = this;
    const dice = random.below(40);
    const ids = [this.pick([...this.#ids, "none"])];
    const soon = db.now + this.pick([0, 5, 5, 300, 4000, 90_000]);
    if (dice < 10) await this.#publish(soon);
    else if (dice < 28) await this.#answer(this.pick(this.#inboxes));
    else if (dice < 34) await db.advance(this.pick([1, 5, 400, 2500]));
    else if (dice < 36) await db.events.cancel({ topic, ids });
    else if (dice < 37) await db.events.reschedule({ topic, ids }, soon);
    else if (dice < 38) await this.#redrive(ids);
    else if (dice < 39) await db.events.runRetention({ maxAgeMs: 0 });
    else if (random.below(3) === 0) {
      await db.kill(1);
      await this.subscribe();
    }
    await db.waitForIdle();
  }

  async known(): Promise<Known[]> {
    const known: Known[] = [];
    await this.#noteDeadLetters();
    for (const id of this.#ids) {
      const { whereabouts: found, history = [] } =
        (await this.monitor.eventDetails(topic, id)) ?? {};
      // An event cancelled or moved for one group remains a dead letter of the other, but loses its
      // id.
      const place = placeOf(found?.event);
      const left = this.#onceDead(id).filter(({ event }) => placeOf(event) !== place);
      for (const { state, dueAt, event } of left)
        known.push({ id, state, dueAt, color: event.meta["color"] });
      const wasChanged = history.some(({ kind }) => kind === "cancelled" || kind === "moved");
      assert.ok(left.length === 0 || wasChanged, id);
      if (found === undefined) continue;
      const stored = await this.db.events.eventState(topic, id);
      if (stored !== undefined) assert.equal(found.state, stored);
      known.push({ id, state: found.state, dueAt: found.dueAt, color: found.event.meta["color"] });
    }
    return known;
  }

  async search(query: SearchQuery): Promise<FoundEvent[]> {
    const found: FoundEvent[] = [];
    let after: string | undefined;
    do {
      const page = await this.monitor.search({ ...query, after });
      found.push(...page.items);
      after = page.next;
    } while (after !== undefined);
    return found;
  }

  async #redrive(ids: string[]): Promise<void> {
    await this.#noteDeadLetters();
    await this.db.events.redriveDeadLetters({ topic, ids });
  }

  async #noteDeadLetters(): Promise<void> {
    const { items } = await this.db.events.listDeadLetters({ topic, limit: 10_000 });
    for (const each of items) this.#deadLetters.set(placeOf(each), each);
  }

  /** The remains of earlier events with this id that became dead letters. */
  #onceDead(id: string): EventInspection[] {
    const { shard, model } = this.db.engine.shardParts.topics;
    const stored = model.catalog.find(topic);
    assert.ok(stored !== undefined);
    const { open } = model.dispatcher;
    const parts = { groups: nonPrivateGroupsOfTopic(model, stored), open, clock: this.db.clock };
    return [...this.#deadLetters.values()].flatMap(({ id: own, partition: number, offset }) => {
      const partition = own === id ? stored.partitionAt(number) : undefined;
      return (partition && inspectStoredEvent(shard.tip, { partition, offset }, parts)) ?? [];
    });
  }

  async #publish(at: number): Promise<void> {
    const events = Array.from({ length: 1 + this.random.below(5) }, () => {
      const id = `e${this.#ids.length}`;
      this.#ids.push(id);
      const meta = { color: this.pick(["red", "blue"]) };
      return this.db.event(id, at + this.pick([0, 0, 1]), { meta, priority: this.pick([0, 0, 1]) });
    });
    await this.db.events.publishBatch(events);
  }

  async #answer(inbox: Inbox): Promise<void> {
    const received = inbox.received.shift();
    if (received === undefined) return;
    const error = this.pick([undefined, "HTTP 503 from 10.0.0.1", "no user 7", "no user 8"]);
    // The event may have been cancelled meanwhile.
    await (error === undefined ? inbox.ack(received) : inbox.nack(received, error)).catch(() => {});
  }
}

async function checkSearch(world: World, known: readonly Known[]): Promise<void> {
  const { random } = world;
  const some = eventStates.filter(() => random.below(2) === 0);
  const states = some.length === 0 ? undefined : some;
  const times = [undefined, undefined, ...known.slice(-30).map(({ dueAt }) => dueAt)];
  const from = world.pick(times);
  const to = world.pick(times.filter((time) => time === undefined || time > (from ?? 0)));
  const color = world.pick([undefined, "red"]);
  const order = world.pick(["oldest", "newest", "any"] as const);
  const query = { topic, states, from, to, order, limit: world.pick([1, 3, 100]) };
  const found = await world.search({ ...query, meta: color === undefined ? {} : { color } });
  const wanted = known.filter((each) => {
    const isInTime = each.dueAt >= (from ?? 0) && each.dueAt < (to ?? Infinity);
    return (
      isInTime && (color ?? each.color) === each.color && (states?.includes(each.state) ?? true)
    );
  });
  const lines = (events: readonly Known[] | readonly FoundEvent[]): string[] => {
    return events.map(({ id, state }) => `${id} ${state}`).sort();
  };
  assert.deepEqual(lines(found), lines(wanted), JSON.stringify({ ...query, color }));
  if (order === "any") return;
  const dues = found.filter(({ state }) => state === "pending").map(({ dueAt }) => dueAt);
  assert.deepEqual(
    dues,
    dues.toSorted((a, b) => (order === "oldest" ? a - b : b - a)),
  );
}

async function checkTimeline({ db, monitor }: World, known: readonly Known[]): Promise<void> {
  const axis = { from: db.now - 500_000, to: db.now + 100_000, bins: 40, scale: "log" } as const;
  const {
    edges,
    topics: [line],
  } = await monitor.timeline({ topic, limit: 1, ...axis });
  const due = edges.slice(1).map((to, bin) => {
    const isIn = ({ dueAt }: Known): boolean => dueAt >= (edges[bin] as number) && dueAt < to;
    return known.filter((each) => each.state === "pending" && isIn(each)).length;
  });
  assert.deepEqual(line?.due, due);
}

async function checkDeadLetters({ db, monitor }: World): Promise<void> {
  const { items } = await db.events.listDeadLetters({ topic, limit: 10_000 });
  const paged = [];
  for (
    let after: string | undefined, isFirst = true;
    isFirst || after !== undefined;
    isFirst = false
  ) {
    const page = await monitor.deadLetters({ limit: 2, after });
    paged.push(...page.items);
    after = page.next;
  }
  const name = ({ id, group }: { id: string; group: string }): string => `${id} ${group}`;
  assert.deepEqual(paged.map(name).sort(), items.map(name).sort());
  const times = paged.map(({ deadAt }) => deadAt);
  assert.deepEqual(
    times,
    times.toSorted((a, b) => b - a),
  );
  const { errors } = await monitor.deadErrors({});
  assert.equal(
    errors.reduce((sum, { count }) => sum + count, 0),
    items.length,
  );
  for (const { group, pattern, count } of errors) {
    assert.equal(
      (await monitor.deadLetters({ topic, group, pattern, limit: 10_000 })).items.length,
      count,
    );
  }
}

async function checkTask(world: World, known: readonly Known[]): Promise<void> {
  const isOpen = ({ state, color }: Known): boolean => {
    return color === "red" && state !== "acknowledged" && state !== "dead";
  };
  const request = { action: "cancel", filter: { topic, meta: { color: "red" } } } as const;
  for (const dryRun of [true, false]) {
    const { state, matched } = await world.monitor.startTask({ ...request, dryRun });
    assert.deepEqual([state, matched], ["done", known.filter(isOpen).length]);
  }
  assert.deepEqual((await world.known()).filter(isOpen), []);
}

async function run(t: TestContext, seed: number): Promise<void> {
  const settings = { partitions: 2, maxAttempts: 2, retryBackoffMs: 2000, ackTimeoutMs: 1e9 };
  const world = new World(await EngineFixture.start(t, { topic: settings }), seed);
  await world.subscribe();
  for (let round = 0; round < 10; round++) {
    for (let step = 0; step < 25; step++) await world.step();
    const known = await world.known();
    for (let query = 0; query < 6; query++) await checkSearch(world, known);
    await checkTimeline(world, known);
    await checkDeadLetters(world);
    if (round % 5 === 4) await checkTask(world, known);
  }
}

/** This seed's search finds the dead letter of a cancelled event before retention has run. */
const cancelledDeadLetterSeed = 237_282_316;
/** This seed redrives the dead letter of a cancelled event. */
const redrivenSeed = 214_263_611;

for (const seed of new Set([...seeds(8, 200), cancelledDeadLetterSeed, redrivenSeed])) {
  test(`the monitor agrees with the states of events, seed ${seed}`, (t) => run(t, seed));
}
