/** A database "db" whose rules publish to the topic "t". */
import type { TestContext } from "node:test";
import type { EventsApi } from "../../src/engine/events/events-api.ts";
import type { AlertEvent, AlertRule } from "../../src/engine/series/rules/rules-api.ts";
import { EngineFixture } from "./engine-fixture.ts";

export const hotRule: AlertRule = { name: "Hot", query: "temp > 30", topic: "t", interval: "1s" };

export async function alertEventsOf(events: EventsApi): Promise<AlertEvent[]> {
  const all: AlertEvent[] = [];
  for await (const { payload } of events.replay({ topic: "t" }))
    all.push(JSON.parse(Buffer.from(payload).toString()) as AlertEvent);
  return all;
}

export function describeAlertEvent({ status, labels, removed }: AlertEvent): string {
  return `${removed === true ? "removed" : status} ${labels["room"]}`;
}

export async function startRuleFixture(t: TestContext) {
  const db = await EngineFixture.start(t);
  const series = () => db.engine.series("db");
  await series().createDatabase();
  const pass = (seconds: number) => db.clock.advance(seconds * 1000, { patienceMs: 60_000 });
  return {
    db,
    series,
    pass,
    write: (value: number, room = "a") => series().write(`temp,room=${room} value=${value}`),
    set: async (rule: Partial<AlertRule> = {}) => {
      await series().rules.set({ ...hotRule, ...rule });
      await pass(0);
    },
    published: async () => (await alertEventsOf(db.events)).map(describeAlertEvent),
    error: async () => (await series().rules.list())[0]?.error ?? "",
  };
}
