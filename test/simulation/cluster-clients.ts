/**
 * Clients of a simulated cluster, which check these guarantees:
 *
 * - A read of an increasing counter never returns less than was acknowledged or read before.
 * - A published event is delivered, but not before it is due by the clock of some possible leader
 *   (firing is never undone), and never again after its acknowledgement was confirmed.
 *
 * Clients call any running machine, including one that has just resumed and does not know yet that
 * it was deposed. A call without a reply may or may not have been executed.
 *
 * If the brokers lose records, the guarantees still hold for the remaining records and for the
 * replies of leaders that took over after the loss.
 */
import assert from "node:assert/strict";
import { isCronosError } from "../../src/base/errors.ts";
import type { ErrorCode } from "../../src/base/errors.ts";
import type { Engine } from "../../src/engine/engine.ts";
import type { EventDelivery } from "../../src/engine/events/events-api.ts";
import type { ClusterWorld, Machine } from "./cluster-world.ts";

const keys = ["a", "b", "c"];
const topic = "due";
/** The only errors that a call may fail with during a failover. */
const transientErrorCodes: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  "UNAVAILABLE",
  "READ_ONLY",
  "CLOSED",
  "FENCED",
  "OVERLOADED",
]);

interface Counter {
  /** The minimum value that any read must return. */
  floor: number;
  /** The last value that a client tried to write, successfully or not. */
  tried: number;
  writing: Machine | undefined;
}

interface Published {
  /** The due time, in Unix milliseconds. */
  readonly at: number;
  state: "unknown" | "stored" | "acknowledged";
}

export class ClusterClients {
  readonly world: ClusterWorld;
  readonly #counters = new Map<string, Counter>();
  readonly #events = new Map<string, Published>();
  /** An undo function for each expectation, with the newest record that it may depend on. */
  readonly #expectations: { readonly index: number; readonly undo: () => void }[] = [];
  /** The value of ClusterWorld.lossCount when each engine's takeover began. */
  readonly #lossesBefore = new WeakMap<Engine, number>();
  #failure: unknown;
  readonly counts = { written: 0, read: 0, refused: 0, delivered: 0, again: 0 };

  constructor(world: ClusterWorld) {
    this.world = world;
    for (const key of keys) this.#counters.set(key, { floor: 0, tried: 0, writing: undefined });
    world.onLead = (machine, engine) => {
      this.#lossesBefore.set(engine, machine.lossesAtTakeover);
      void this.#consume(machine, engine);
    };
  }

  /** Drops the expectations that depend on the lost records after `keptIndex`. */
  forgetAfter(keptIndex: number): void {
    const first = this.#expectations.findIndex(({ index }) => index > keptIndex);
    if (first < 0) return;
    for (const { undo } of this.#expectations.splice(first).toReversed()) undo();
  }

  /** Throws the first violation that was detected, if any. */
  check(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Makes a random call to a random machine. */
  act(): void {
    const { random, machines } = this.world;
    const asked = machines.filter(({ engine, clock }) => engine !== undefined && !clock.isPaused);
    const machine = asked[random.below(asked.length)];
    if (machine === undefined) return;
    const key = keys[random.below(keys.length)] ?? "a";
    const what = random.below(10);
    if (what < 4) this.read(machine, key);
    else if (what < 8) this.#write(machine, key);
    else this.#publish(machine);
  }

  read(machine: Machine, key = "a"): void {
    const counter = this.#counter(key);
    const { floor } = counter;
    this.#ask(
      machine,
      (engine) => engine.keys.get(key),
      (value, engine) => {
        const seen = Number(value ?? 0);
        const isNewEnough = seen >= floor || !this.#isTrusted(engine);
        assert.ok(isNewEnough, `${machine.name} shows ${key}=${seen} after ${floor}`);
        assert.ok(seen <= counter.tried, `${key}=${seen} was never written`);
        this.#raiseFloor(counter, seen, engine);
        this.counts.read++;
      },
    );
  }

  /** Waits until every event that was stored is done. */
  async drained(): Promise<void> {
    for (const [id, { state }] of this.#events) {
      if (state !== "stored") continue;
      // The acknowledgement may have been stored even though its reply was lost.
      const isDone = async (): Promise<boolean> => {
        const { leader } = this.world;
        const now = await this.world.until(leader?.engine?.events.eventState(topic, id));
        return now === "acknowledged";
      };
      for (let looks = 0; !(await isDone()); looks++) {
        assert.ok(looks < 600, `${id} is not handed out`);
        await this.world.time.advance(500);
      }
    }
  }

  /** Reads all counters from the leader. */
  readAll(): void {
    const { leader } = this.world;
    assert.ok(leader !== undefined);
    for (const key of keys) this.read(leader, key);
  }

  #write(machine: Machine, key: string): void {
    const counter = this.#counter(key);
    // Allow one write at a time, so that the order is known, unless its process has died.
    if (counter.writing?.engine !== undefined) return;
    const value = ++counter.tried;
    counter.writing = machine;
    const end = (): void => {
      if (counter.tried === value) counter.writing = undefined;
    };
    const set = (engine: Engine) => engine.keys.set(key, String(value)).finally(end);
    this.#ask(machine, set, (_, engine) => {
      this.#raiseFloor(counter, value, engine);
      this.counts.written++;
    });
  }

  #publish(machine: Machine): void {
    const id = `e${this.#events.size}`;
    const at = machine.clock.now() + this.world.random.below(15_000);
    const event: Published = { at, state: "unknown" };
    this.#events.set(id, event);
    const publish = (engine: Engine) => engine.events.publish({ topic, id, at, payload: id });
    this.#ask(machine, publish, (_, engine) => {
      if (event.state === "unknown") this.#setState(event, "stored", engine);
    });
  }

  /** Reports whether the leader took over after the last loss. Older ones may serve lost data. */
  #isTrusted(engine: Engine): boolean {
    return this.#lossesBefore.get(engine) === this.world.lossCount;
  }

  #raiseFloor(counter: Counter, value: number, engine: Engine): void {
    const { floor } = counter;
    if (value <= floor || !this.#isTrusted(engine)) return;
    counter.floor = value;
    this.#expect(engine, () => (counter.floor = floor));
  }

  #setState(event: Published, state: Published["state"], engine: Engine): void {
    if (!this.#isTrusted(engine)) return;
    const before = event.state;
    event.state = state;
    this.#expect(engine, () => (event.state = before));
  }

  #expect(engine: Engine, undo: () => void): void {
    this.#expectations.push({ index: engine.durableRows.index, undo });
  }

  async #consume(machine: Machine, engine: Engine): Promise<void> {
    try {
      for await (const event of engine.events.subscribe({ topic, group: "g", credits: 20 })) {
        this.#handed(event, engine);
        await event.ack();
        const known = this.#events.get(event.id);
        if (known !== undefined) this.#setState(known, "acknowledged", engine);
      }
    } catch (error) {
      this.#excuse(error, engine);
      // Resubscribe only if the machine still runs this engine.
      if (machine.engine !== engine) return;
      machine.clock.after(1_000, () => void this.#consume(machine, engine));
    }
  }

  #handed({ id }: EventDelivery, engine: Engine): void {
    const { machines } = this.world;
    this.#guard(() => {
      const event = this.#events.get(id);
      assert.ok(event !== undefined, `${id} was never published`);
      const early = event.at - Math.max(...machines.map(({ clock }) => clock.now()));
      assert.ok(early <= 0, `${id} came ${early} ms early`);
      const isAgain = event.state === "acknowledged" && this.#isTrusted(engine);
      assert.ok(!isAgain, `${id} came again after its acknowledgement`);
      this.counts.delivered++;
    });
  }

  #ask<T>(
    machine: Machine,
    call: (engine: Engine) => Promise<T>,
    onAnswer: (answer: T, engine: Engine) => void,
  ): void {
    const { engine } = machine;
    if (engine === undefined) return;
    new Promise<T>((resolve) => resolve(call(engine))).then(
      (answer) => this.#guard(() => onAnswer(answer, engine)),
      (error: unknown) => this.#excuse(error, engine),
    );
  }

  #excuse(error: unknown, engine: Engine): void {
    this.counts.refused++;
    this.#guard(() => {
      // A leader from before the loss reports its missing records as corruption.
      if (isCronosError(error, "CORRUPTION") && !this.#isTrusted(engine)) return;
      if (!isCronosError(error) || !transientErrorCodes.has(error.code)) throw error;
    });
  }

  #guard(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.#failure ??= error;
    }
  }

  #counter(key: string): Counter {
    const counter = this.#counters.get(key);
    assert.ok(counter !== undefined);
    return counter;
  }
}
