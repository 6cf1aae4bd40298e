/**
 * Clients that publish and handle events through any node. No event may be lost, be delivered
 * before the fastest node clock reaches its due time, or be returned to a request that was sent
 * after the event's acknowledgement was confirmed.
 */
import assert from "node:assert/strict";
import type { Redis } from "ioredis";
import type { SeededRandom } from "../../../src/ports/seeded-random.ts";
import { scenarioPause } from "../../support/scenario-pause.ts";
import { until } from "../../support/until.ts";
import { outcomeOf } from "./visit-nodes.ts";

const topic = "due";
const callsOfVisitMax = 60;
const restMsMax = 15;
const dueMsMax = 3_000;
const blockMs = 500;
const takenMax = 5;
/** One in this many deliveries is ignored, so that it has to be redelivered. */
const ignoredOf = 20;

interface Published {
  /** The due time, in Unix milliseconds. */
  readonly at: number;
  isStored: boolean;
  /** The logical time at which the acknowledgement was confirmed, or Infinity until then. */
  doneAt: number;
}

type Delivery = readonly [delivery: string, attempt: number, event: readonly string[]];

export class EventClients {
  readonly #offsetsMs: readonly number[];
  readonly #events = new Map<string, Published>();
  #moment = 0;
  readonly counts = { published: 0, delivered: 0, acknowledged: 0 };

  /** `offsetsMs` gives how far each node's clock is ahead of this process's clock. */
  constructor(offsetsMs: readonly number[]) {
    this.#offsetsMs = offsetsMs;
  }

  async publish(redis: Redis, random: SeededRandom): Promise<void> {
    for (let calls = random.below(callsOfVisitMax); calls >= 0; calls--) {
      const id = `e${this.#events.size}`;
      // Make the event due soon even on the slowest clock, whose node may have to fire it.
      const at = Date.now() + Math.min(...this.#offsetsMs) + random.below(dueMsMax);
      const event: Published = { at, isStored: false, doneAt: Infinity };
      this.#events.set(id, event);
      const args = [topic, id, "AT", String(at), id];
      const outcome = await outcomeOf(redis.call("EVENT.PUBLISH", ...args));
      if (outcome === undefined) return;
      event.isStored = true;
      this.counts.published++;
      await scenarioPause(random.below(restMsMax));
    }
  }

  async handle(redis: Redis, random: SeededRandom): Promise<void> {
    for (let calls = random.below(callsOfVisitMax); calls >= 0; calls--) {
      if (!(await this.#take(redis, random))) return;
    }
  }

  /** The ids of stored events that are not known to be acknowledged. */
  get open(): readonly string[] {
    const stored = [...this.#events].filter(([, { isStored }]) => isStored);
    return stored.filter(([, { doneAt }]) => doneAt === Infinity).map(([id]) => id);
  }

  /** Waits until every stored event is acknowledged. Handlers must keep running meanwhile. */
  async drained(connect: () => Redis, msMax: number): Promise<void> {
    let redis = connect();
    const states = new Map<string, unknown>();
    const explain = (): string => {
      return this.open.map((id) => `${id} is not handed out: ${states.get(id)}`).join("\n");
    };
    await until(
      async () => {
        for (const id of this.open) {
          const outcome = await outcomeOf(redis.call("EVENT.STATE", topic, id));
          if (outcome === undefined) {
            redis.disconnect();
            redis = connect();
          }
          const state = outcome?.reply;
          const event = this.#events.get(id);
          // The acknowledgement may have been stored even though its reply was lost.
          if (event !== undefined && state === "acknowledged") event.doneAt = this.#moment++;
          if (outcome !== undefined) assert.notEqual(state, null, `${id} is lost`);
          states.set(id, state);
        }
        return this.open.length === 0;
      },
      { explain, timeoutMs: msMax },
    ).finally(() => redis.disconnect());
  }

  async #take(redis: Redis, random: SeededRandom): Promise<boolean> {
    const askedAt = this.#moment++;
    const args = [topic, "GROUP", "g", "COUNT", String(takenMax), "BLOCK", String(blockMs)];
    const outcome = await outcomeOf(redis.call("EVENT.TAKE", ...args));
    if (outcome === undefined) return false;
    for (const [delivery, , fields] of (outcome.reply ?? []) as readonly Delivery[]) {
      const id = fields[fields.indexOf("id") + 1] ?? "";
      const event = this.#check(id, askedAt);
      if (random.below(ignoredOf) === 0) continue;
      const acknowledging = await outcomeOf(redis.call("EVENT.ACK", delivery));
      if (acknowledging === undefined) return false;
      if (acknowledging.reply !== 1) continue;
      this.counts.acknowledged++;
      event.doneAt = this.#moment++;
    }
    return true;
  }

  /** Validates an event that was delivered to a request sent at logical time `askedAt`. */
  #check(id: string, askedAt: number): Published {
    const event = this.#events.get(id);
    assert.ok(event !== undefined, `${id} was never published`);
    const earlyMs = event.at - (Date.now() + Math.max(...this.#offsetsMs));
    assert.ok(earlyMs <= 0, `${id} came ${earlyMs} ms early`);
    assert.ok(event.doneAt > askedAt, `${id} came again after its acknowledgement`);
    this.counts.delivered++;
    return event;
  }
}
