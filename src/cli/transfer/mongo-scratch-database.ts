/**
 * Opens an empty in-memory scratch database. A dry run creates its collections and indexes there,
 * without documents, so that the real server code decides which definitions are rejected.
 */
import type { MongoClient } from "mongodb";
import { open } from "../../engine/open/open.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { mongoCommands } from "../../protocols/mongo/commands.ts";
import { listenMongo } from "../../protocols/mongo/listen.ts";
import { openMongodb } from "./mongo-connections.ts";

export interface MongoScratchDatabase {
  readonly client: MongoClient;
  readonly close: () => Promise<void>;
}

export async function openScratchDatabase(): Promise<MongoScratchDatabase> {
  const engine = await open(":memory:", { clock: "real" });
  const listener = await listenMongo({
    host: "127.0.0.1",
    port: 0,
    clock: new RealClock(),
    engine,
    commands: mongoCommands,
    memoryBytes: () => 0,
    // Faults need no logging, because the command also fails and is reported as rejected.
    onFault: () => {},
  });
  const client = await openMongodb(`mongodb://127.0.0.1:${listener.port}/?directConnection=true`);
  const close = async (): Promise<void> => {
    await client.close();
    await listener.close();
    await engine.close();
  };
  return { client, close };
}
