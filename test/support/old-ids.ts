/** Helpers for testing event ids that have expired from the deduplication index. */
import type { EventsModel } from "../../src/models/events/events-model.ts";
import type { EngineFixture } from "./engine-fixture.ts";

export function eventsModelOf(db: EngineFixture): EventsModel {
  return db.events.scope.parts.options.model;
}

/**
 * Flushes the recent ids to index segments, as a busy database would, then advances the clock and
 * lets retention drop the expired segments.
 */
export async function ageDedupIndex(db: EngineFixture, ms: number): Promise<void> {
  const { dedup, reads } = eventsModelOf(db);
  await dedup.writeAdded(() => reads.pause());
  await db.advance(ms);
  await db.events.runRetention();
}
