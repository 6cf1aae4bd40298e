/**
 * An ordered group under random failures, timeouts, lost consumers, rollbacks and kills. No event
 * starts before its predecessors have ended or after a successor has started, and all events end.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { waitForIdle } from "../support/engine-fixture.ts";
import type { EngineFixture, Inbox, ReceivedEvent } from "../support/engine-fixture.ts";
import {
  groupSelector,
  orderedLimits,
  publishKeyed,
  startOrdered,
} from "../support/ordered-group.ts";
import { rounds, seeds } from "../support/torture.ts";

const ignore = (): void => {};
const postponed = { ok: false, error: "", delayMs: 700, isPostponed: true } as const;

class World {
  readonly #db: EngineFixture;
  readonly #random: SeededRandom;
  /** The event ids, in publish order. */
  readonly #ids: string[] = [];
  /** The events for which an ack, cancel or purge was requested and may have been stored. */
  readonly #ended = new Set<string>();
  readonly #lastStarted = new Map<string, number>();
  /** Unsettled deliveries. They are kept across timeouts and kills, so some are settled late. */
  readonly #unanswered: ReceivedEvent[] = [];
  readonly #violations: string[] = [];
  #inboxes: Inbox[] = [];

  constructor(db: EngineFixture, seed: number) {
    this.#db = db;
    this.#random = new SeededRandom(seed);
  }

  async publish(count: number): Promise<void> {
    const ids = Array.from({ length: count }, (_, n) => {
      return `${"abc"[this.#random.below(3)]}${this.#ids.length + n}`;
    });
    this.#ids.push(...ids);
    await publishKeyed(this.#db, ids.join(" "));
  }

  async step(): Promise<void> {
    const db = this.#db;
    if (this.#inboxes.length < 2) await this.#join();
    const actions = [
      ...Array.from({ length: 8 }, () => () => this.#answer()),
      () => this.publish(1 + this.#random.below(6)),
      () => db.advance(this.#random.below(1500)),
      () => db.advance(this.#random.below(7000)),
      () => db.events.limitGroup("g", "t", orderedLimits),
      () => this.#inboxes.shift()?.close(),
      () => this.#cancel(),
      () => this.#unblock(),
      () => this.#loseWrites(),
    ];
    await actions[this.#random.below(actions.length)]?.();
    await waitForIdle(this.#random.below(4));
    assert.deepEqual(this.#violations, []);
  }

  async finish(): Promise<void> {
    const { events } = this.#db;
    await this.#join();
    for (let left = this.#ids.length + 40; left > 0; left--) {
      for (const event of this.#unanswered.splice(0)) this.#ack(event);
      await events.redriveDeadLetters(groupSelector);
      await this.#db.advance(1000);
    }
    assert.deepEqual(this.#violations, []);
    assert.deepEqual(
      this.#ids.filter((id) => !this.#ended.has(id)),
      [],
    );
    assert.deepEqual([...((await events.getGroup("g"))[0]?.lag.values() ?? [])], [0, 0, 0, 0]);
  }

  async #join(): Promise<void> {
    const returning = this.#random.below(2) === 0 ? { heldIds: [] } : {};
    const inbox = await this.#db.subscribe({ handlers: 1 + this.#random.below(3), ...returning });
    const deliver = inbox.deliver.bind(inbox);
    const check = (): void => inbox.take().forEach((event) => this.#started(event));
    inbox.deliver = (delivery) => {
      deliver(delivery);
      check();
      return true;
    };
    check();
    this.#inboxes.push(inbox);
  }

  #started(event: ReceivedEvent): void {
    const key = event.id.charAt(0);
    const number = Number(event.id.slice(1));
    const earlier = this.#ids.slice(0, number).filter((id) => id.startsWith(key));
    const skipped = earlier.find((id) => !this.#ended.has(id));
    if (skipped !== undefined) this.#violations.push(`${event.id} overtook ${skipped}`);
    const last = this.#lastStarted.get(key) ?? 0;
    if (number < last) this.#violations.push(`${event.id} started after ${key}${last}`);
    this.#lastStarted.set(key, number);
    this.#unanswered.push(event);
  }

  #answer(): void {
    const [event] = this.#unanswered.splice(this.#random.below(this.#unanswered.length || 1), 1);
    if (event === undefined) return;
    const failed = { ok: false, error: "Flaky" } as const;
    const failures = [failed, failed, postponed, { ...postponed, postponesKey: true }];
    const failure = failures[this.#random.below(9)];
    if (failure === undefined) this.#ack(event);
    else this.#db.events.settleEncoded(event.deliveryId, failure).catch(ignore);
  }

  #ack({ id, deliveryId }: ReceivedEvent): void {
    this.#ended.add(id);
    this.#db.events.settleEncoded(deliveryId, { ok: true }).catch(ignore);
  }

  async #cancel(): Promise<void> {
    const id = this.#ids.filter((each) => !this.#ended.has(each))[this.#random.below(8)];
    if (id === undefined) return;
    this.#ended.add(id);
    await this.#db.events.cancel({ topic: "t", ids: [id] });
  }

  async #unblock(): Promise<void> {
    const { events } = this.#db;
    for (const { id } of (await events.listBlockedKeys(groupSelector)).items) {
      const isPurged = this.#random.below(3) === 0;
      if (isPurged) this.#ended.add(id);
      await events[isPurged ? "purgeDeadLetters" : "redriveDeadLetters"]({ topic: "t", ids: [id] });
    }
  }

  async #loseWrites(): Promise<void> {
    const db = this.#db;
    db.log.hold();
    this.#answer();
    this.#cancel().catch(ignore);
    // There must be an append that can fail.
    db.events.limitGroup("g", "t", orderedLimits).catch(ignore);
    await waitForIdle();
    if (this.#random.below(2) === 0) {
      this.#inboxes = [];
      return db.kill(this.#random.below(2000));
    }
    db.failAppend();
    db.log.release();
    await waitForIdle();
    return db.advance(1000);
  }
}

for (const seed of seeds(4, 300)) {
  test(`no key is out of order or stuck, seed ${seed}`, async (t) => {
    const db = await startOrdered(t, {});
    const world = new World(db, seed);
    for (let backlog = 0; backlog < 15; backlog++) {
      await db.advance(1);
      await world.publish(1);
    }
    await db.events.limitGroup("g", "t", orderedLimits);
    for (let step = 0; step < rounds(200, 400); step++) await world.step();
    await world.finish();
  });
}
