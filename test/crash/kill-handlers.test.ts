/**
 * Handlers crash the embedded database's process repeatedly, until every event is settled. A crash
 * must count as a failed attempt for exactly those events that were being handled.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { processEndedMessage } from "../../src/models/events/deliveries/crash-recovery.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { bundledProgram } from "../support/bundled-program.ts";
import { reportSeedOnFailure, rounds, seeds } from "../support/torture.ts";
import { behaviourOf, handlerBehaviours, maxAttempts } from "./mortal-worker.ts";
import type {
  DeadEvent,
  HandlerBehaviour,
  CrashingWorkerReport,
  CrashingWorkerPlan,
} from "./mortal-worker.ts";

const program = bundledProgram(join(import.meta.dirname, "mortal-worker.js"));

/** The known state of an event, which determines the attempt that may be delivered next. */
interface Progress {
  /** The attempts that were delivered, in order. */
  readonly handedOut: number[];
  failures: number;
  state: "waits" | "in work" | "done" | "done, perhaps";
}

class Ledger {
  readonly #events = new Map<string, Progress>();
  dead: readonly DeadEvent[] | undefined;

  constructor(ids: readonly string[]) {
    for (const id of ids) this.#events.set(id, { handedOut: [], failures: 0, state: "waits" });
  }

  take(fact: CrashingWorkerReport): void {
    if (fact.kind === "settled") {
      this.dead = fact.dead;
      return;
    }
    const { id, attempt } = fact;
    const event = this.of(id);
    if (fact.kind === "begin") {
      assert.match(event.state, /waits|perhaps/, `${id} is handed out once more`);
      assert.equal(attempt, event.failures + 1, `attempt of ${id}`);
      event.handedOut.push(attempt);
      event.state = "in work";
    } else if (fact.kind === "end") event.state = "done";
    else {
      event.failures++;
      event.state = "waits";
    }
  }

  /**
   * Records a crash. An event acknowledged just before it may be redelivered if another write was
   * in progress.
   */
  died(): void {
    for (const event of this.#events.values()) {
      if (event.state === "done") event.state = "done, perhaps";
      if (event.state !== "in work") continue;
      event.failures++;
      event.state = "waits";
    }
  }

  /** Checks that every event either succeeded or used all its attempts and is a dead letter. */
  check(): void {
    const dead = [...this.#events].filter(([, { failures }]) => failures === maxAttempts);
    const found = this.dead ?? [];
    assert.deepEqual(found.map(({ id }) => id).toSorted(), dead.map(([id]) => id).toSorted());
    for (const { id, attempts, lastError } of found) {
      assert.equal(attempts, maxAttempts);
      if (!behaviourOf(id).startsWith("refused")) assert.equal(lastError, processEndedMessage);
    }
    for (const [id, { state, failures }] of this.#events) {
      if (failures < maxAttempts) assert.match(state, /done/, id);
    }
  }

  of(id: string): Progress {
    const event = this.#events.get(id);
    assert.ok(event !== undefined, `${id} was published`);
    return event;
  }
}

/** Restarts the worker until all events are settled. */
async function live(
  ids: readonly string[],
  how: Omit<CrashingWorkerPlan, "publish">,
): Promise<Ledger> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-handlers-"));
  const ledger = new Ledger(ids);
  try {
    for (let life = 0; ledger.dead === undefined; life++) {
      assert.ok(life <= ids.length * maxAttempts, "Each life ends an attempt");
      const plan: CrashingWorkerPlan = { ...how, publish: life === 0 ? ids : [] };
      const child = spawn(process.execPath, [program, directory, JSON.stringify(plan)], {
        stdio: ["ignore", "pipe", "pipe"],
      });
      const ended = once(child, "close");
      const [facts, errors] = await Promise.all([text(child.stdout), text(child.stderr), ended]);
      for (const line of facts.split("\n")) {
        if (line.endsWith("}")) ledger.take(JSON.parse(line) as CrashingWorkerReport);
      }
      assert.ok(facts !== "", errors);
      if (ledger.dead === undefined) ledger.died();
    }
  } finally {
    await rm(directory, { recursive: true });
  }
  ledger.check();
  return ledger;
}

const neighbours = Array.from({ length: 8 }, (_, n) => `${n} quick`);

for (const manner of ["kill", "exit", "throw"] as const) {
  for (const concurrency of [1, 4]) {
    test(`${manner} in a handler, concurrency ${concurrency}: three attempts`, async () => {
      const poison = `poison ${manner}`;
      const ledger = await live([poison, ...neighbours], { concurrency, isLoop: false });
      assert.deepEqual(ledger.of(poison).handedOut, [1, 2, 3]);
      for (const id of neighbours) {
        assert.deepEqual(ledger.of(id).handedOut, [1], id);
      }
    });
  }
}

test("kill in a loop over a subscription: three attempts", async () => {
  const ledger = await live(["poison kill", ...neighbours], { concurrency: 1, isLoop: true });
  assert.deepEqual(ledger.of("poison kill").handedOut, [1, 2, 3]);
  for (const id of neighbours) assert.deepEqual(ledger.of(id).handedOut, [1], id);
});

for (const seed of seeds(2, 8)) {
  test(`a random mix of handler behaviours, seed ${seed}`, async (context) => {
    await reportSeedOnFailure(seed, async () => {
      const random = new SeededRandom(seed);
      const all = Object.keys(handlerBehaviours) as HandlerBehaviour[];
      const deadly = all.filter((manner) => /kill|exit|throw/.test(manner));
      const harmless = all.filter((manner) => !deadly.includes(manner));
      const ids = Array.from({ length: rounds(16, 60) }, (_, n) => {
        const of = n % 8 === 0 ? deadly : harmless;
        return `${n} ${of[random.below(of.length)] ?? "quick"}`;
      });
      // Shuffle the events.
      for (let n = ids.length - 1; n > 0; n--) {
        ids.push(...ids.splice(random.below(n + 1), 1));
      }
      const concurrency = 1 + random.below(5);
      await live(ids, { concurrency, isLoop: random.below(4) === 0 });
      context.diagnostic(`${ids.length} events, ${concurrency} at a time`);
    });
  });
}
