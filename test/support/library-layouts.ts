/** Opens the library's interface in each way that users can: embedded or remote, with or without shards. */
import type { TestContext } from "node:test";
import { connect } from "../../src/client/connect.ts";
import type { Engine } from "../../src/engine/engine.ts";
import type { Database } from "../../src/index.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { listenGrpc } from "../../src/protocols/grpc/listen.ts";
import { serveDatabase } from "./grpc-database.ts";
import { TopicShards } from "./sharded-topics.ts";

export const libraryLayouts = [
  "open()",
  "connect()",
  "open() with shards",
  "connect() with shards",
] as const;

export interface LibraryLayout {
  readonly db: Database;
  /** An embedded client of the same database, for workers and other writers. */
  readonly other: Database;
  /** The shard that has the first topic. */
  readonly engine: Engine;
  /** Lets workers and messages between runs proceed until they wait for a later time. */
  settle(options?: { readonly patienceMs: number }): Promise<void>;
}

/** The simulated time that settle() takes. */
export const SETTLE_MS = 50;
const patient = { patienceMs: 60_000 };

/** With shards, neighbours in `topics` are on different shards, and the first is not on the meta shard. */
export async function openLayout(
  t: TestContext,
  layout: (typeof libraryLayouts)[number],
  topics: readonly string[],
): Promise<LibraryLayout> {
  if (!layout.endsWith("shards")) {
    const { database: engine, remote, clock } = await serveDatabase(t);
    const db = layout === "open()" ? createLibraryDatabase(engine) : remote;
    return {
      db,
      other: createLibraryDatabase(engine),
      engine,
      settle: (options = patient) => clock.advance(SETTLE_MS, options),
    };
  }
  const world = await TopicShards.start(t, { count: 2, delayMsMax: 0 });
  for (const [at, topic] of topics.entries()) await world.create(topic, (at + 1) % 2);
  const meta = world.all.engine(0);
  const db = layout.startsWith("open()") ? createLibraryDatabase(meta) : await connectTo(t, meta);
  const other = createLibraryDatabase(meta);
  return {
    db,
    other,
    engine: world.all.engine(1),
    settle: (options = patient) => world.all.time.advance(SETTLE_MS, options),
  };
}

async function connectTo(t: TestContext, engine: Engine): Promise<Database> {
  const listener = await listenGrpc({ engine, address: "127.0.0.1:0", clock: new RealClock() });
  const remote = await connect(listener.address);
  t.after(async () => {
    await remote.close();
    await listener.drain();
    await listener.close();
  });
  return remote;
}
