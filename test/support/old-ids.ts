/** For tests of ids that are older than the dedup time: the dedup index must have dropped them. */
import type { EventsModel } from "../../src/models/events/events-model.ts";
import type { EngineFixture } from "./engine-fixture.ts";

export function modelOf(db: EngineFixture): EventsModel {
  return db.events.scope.parts.options.model;
}

/**
 * Lets time pass as in a busy database, where ids are soon in segments of the index, and retention
 * drops the old segments.
 */
export async function age(db: EngineFixture, ms: number): Promise<void> {
  const { dedup, reads } = modelOf(db);
  await dedup.writeAdded(() => reads.pause());
  await db.advance(ms);
  await db.events.runRetention();
}
