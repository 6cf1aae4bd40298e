/**
 * The child process of kill-handlers.test.ts, a worker whose handlers can crash the process. It
 * reports each step on standard output before it takes the next.
 *
 *   mortal-worker <directory> <plan as JSON>
 */
import { writeSync } from "node:fs";
import type { Engine } from "../../src/engine/engine.ts";
import type { EventDelivery } from "../../src/engine/events/events-api.ts";
import { open } from "../../src/engine/open/open.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { until } from "../support/until.ts";

export const topic = "t";
export const group = "g";
export const maxAttempts = 3;
const retryBackoffMs = 40;

/** The handler behaviours. Each event's id ends with the name of its behaviour. */
export const handlerBehaviours = {
  quick: () => {},
  slow: () => scenarioPause(5),
  slower: () => scenarioPause(60),
  refused: () => Promise.reject(new Error("refused")),
  "refused-late": () => scenarioPause(3).then(() => Promise.reject(new Error("refused"))),
  kill: () => process.kill(process.pid, "SIGKILL"),
  "kill-late": () => scenarioPause(3).then(() => process.kill(process.pid, "SIGKILL")),
  exit: () => process.exit(1),
  throw: () => {
    void scenarioPause(1).then(() => {
      process.nextTick(() => {
        throw new Error("Thrown where nobody catches it");
      });
    });
    return new Promise(() => {});
  },
} as const satisfies Record<string, () => unknown>;

export type HandlerBehaviour = keyof typeof handlerBehaviours;

export interface CrashingWorkerPlan {
  readonly concurrency: number;
  /** Events to publish first. */
  readonly publish: readonly string[];
  /** Whether to iterate over a subscription instead of using work(). */
  readonly isLoop: boolean;
}

export type CrashingWorkerReport =
  | { readonly kind: "begin" | "end" | "refuse"; readonly id: string; readonly attempt: number }
  | { readonly kind: "settled"; readonly dead: readonly DeadEvent[] };

export interface DeadEvent {
  readonly id: string;
  readonly attempts: number;
  readonly lastError: string;
}

export function behaviourOf(id: string): HandlerBehaviour {
  return id.slice(id.indexOf(" ") + 1) as HandlerBehaviour;
}

function say(fact: CrashingWorkerReport): void {
  writeSync(1, `${JSON.stringify(fact)}\n`);
}

async function handle({ id, attempt }: EventDelivery): Promise<void> {
  say({ kind: "begin", id, attempt });
  try {
    await handlerBehaviours[behaviourOf(id)]();
    say({ kind: "end", id, attempt });
  } catch (error) {
    say({ kind: "refuse", id, attempt });
    throw error;
  }
}

async function run(directory: string, plan: CrashingWorkerPlan): Promise<void> {
  const db = await open(directory);
  await db.events.configureTopic(topic, { partitions: 2, maxAttempts, retryBackoffMs });
  await db.events.createGroup(group, topic);
  const at = Date.now();
  const events = plan.publish.map((id) => ({ topic, id, at, payload: id }));
  if (events.length > 0) await db.events.publishBatch(events);
  const options = { topic, group, concurrency: plan.concurrency, onFailure: () => {} };
  if (plan.isLoop) void loop(db.events.subscribe({ topic, group }));
  else db.events.work(options, handle);
  const dead = await deadWhenSettled(db);
  await db.close();
  say({ kind: "settled", dead });
}

/** Waits until every event is durably acknowledged or dead, and returns the dead letters. */
function deadWhenSettled({ events }: Engine): Promise<readonly DeadEvent[]> {
  return until(async () => {
    const { eventsPending, eventsReady, eventsInFlight, deadLetters } = events.counts();
    if (eventsPending + eventsReady + eventsInFlight > 0) return undefined;
    const { items } = await events.listDeadLetters({ topic, group });
    if (items.length < deadLetters) return undefined;
    return items.map(({ id, attempts, lastError }) => ({ id, attempts, lastError }));
  });
}

async function loop(events: AsyncIterable<EventDelivery>): Promise<void> {
  for await (const event of events) {
    await handle(event).then(
      () => event.ack(),
      (error: Error) => event.nack(error.message),
    );
  }
}

const [, program, directory, plan] = process.argv;
if (program === import.meta.filename && directory !== undefined && plan !== undefined) {
  void run(directory, JSON.parse(plan) as CrashingWorkerPlan);
}
