/** Writes that take several operations, and do not delay the client's calls on other data. */
import type { Database } from "../../src/index.ts";

/** Prepares the database, and returns the function that starts the write. */
type LongWrite = (
  db: Pick<Database, "series" | "events" | "bucket">,
) => Promise<() => Promise<unknown>>;

export const longWrites = {
  points: async (db) => {
    await db.series("long").createDatabase();
    return () => db.series("long").write("m v=1 1\n".repeat(30_000));
  },
  events: async (db) => {
    const event = { topic: "long", payload: "1", in: 60_000 };
    const events = Array.from({ length: 10_001 }, (_, n) => ({ ...event, id: `e${n}` }));
    return () => db.events.publishBatch(events);
  },
  documents: async (db) => {
    await db.bucket("long").insertMany(Array.from({ length: 5_000 }, (_, _id) => ({ _id })));
    return () => db.bucket("long").updateMany({}, { $inc: { n: 1 } });
  },
} satisfies Record<string, LongWrite>;
