/** Sets up group "g" of topic "t" with per-key ordering. The key is the first letter of the id. */
import type { TestContext } from "node:test";
import type { GroupLimits } from "../../src/index.ts";
import { EngineFixture } from "./engine-fixture.ts";
import type { Inbox } from "./engine-fixture.ts";

export const orderedLimits = { perKey: { tag: "k", ordered: true } } as const;
export const groupSelector = { topic: "t", group: "g" } as const;

export async function startOrdered(t: TestContext, limits: GroupLimits = orderedLimits) {
  const topic = { partitions: 4, maxAttempts: 2, ackTimeoutMs: 5000 };
  const db = await EngineFixture.start(t, { topic });
  await db.events.limitGroup("g", "t", limits);
  return db;
}

/** Publishes one batch of events with the given space-separated ids. */
export async function publishKeyed(db: EngineFixture, ids: string, at = db.now): Promise<void> {
  const events = ids.split(" ").map((id) => db.event(id, at, { meta: { k: id.charAt(0) } }));
  await db.events.publishBatch(events);
  await db.waitForIdle();
}

/** Acknowledges until nothing more arrives, and returns the ids. */
export async function drainInbox(db: EngineFixture, inbox: Inbox): Promise<string> {
  const ids: string[] = [];
  await db.waitForIdle();
  while (inbox.ids.length > 0) {
    ids.push(...inbox.ids);
    await inbox.ackAll();
  }
  return ids.join(" ");
}

/** Fails the events in the inbox twice, which turns them into dead letters. */
export async function failTwice(db: EngineFixture, inbox: Inbox): Promise<void> {
  await inbox.nackAll("First");
  await db.advance(2000);
  await inbox.nackAll("Second");
}
