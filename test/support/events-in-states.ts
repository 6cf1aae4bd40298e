/** A topic with one event in each state, for testing operations that change published events. */
import type { TestContext } from "node:test";
import type { EventDelivery, EventState } from "../../src/engine/events/events-api.ts";
import { EngineFixture } from "./engine-fixture.ts";

export const topic = "t";
const group = "g";

export async function openTopic(t: TestContext) {
  const db = await EngineFixture.start(t, { topic: { retryBackoffMs: 60_000, maxAttempts: 3 } });
  const publish = (id: string, at: number, payload = id): Promise<unknown> => {
    return db.events.publish({ topic, id, at, payload });
  };
  return { db, publish };
}

/** Creates one event in each state. The result includes the delivery of the running event. */
export async function createEventInEachState(t: TestContext) {
  const { db, publish } = await openTopic(t);
  const subscription = db.events.subscribe({ topic, group });
  const iterator = subscription[Symbol.asyncIterator]();
  const next = async (): Promise<EventDelivery> => {
    const step = iterator.next();
    await db.advance(5);
    return (await step).value as EventDelivery;
  };
  const now = db.clock.now();
  for (const id of ["done", "dead", "failed", "running"]) {
    await publish(id, now);
    const event = await next();
    if (id === "done") await event.ack();
    if (id === "failed") await event.nack("no");
    if (id === "dead") {
      await event.nack("no", { delayMs: 0 });
      await (await next()).nack("no", { delayMs: 0 });
      await (await next()).nack("no");
    }
    if (id === "running") {
      await publish("waiting", now);
      await publish("later", now + 100_000);
      return { db, publish, next, running: event };
    }
  }
  throw new Error("Unreachable");
}

/** The expected state of each event, by id. The event `nobody` does not exist. */
export const expectedStates: Readonly<Record<string, EventState | undefined>> = {
  later: "pending",
  waiting: "ready",
  failed: "retrying",
  running: "running",
  done: "acknowledged",
  dead: "dead",
  nobody: undefined,
};
export const eventIds = Object.keys(expectedStates);
