/** A server process with MongoDB's port, and the official driver connected to it. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import type { TestContext } from "node:test";
import { MongoClient } from "mongodb";
import type { Db, MongoClientOptions } from "mongodb";
import { ServerProcess } from "./server-process.ts";
import { withLayout } from "./test-layout.ts";

export class MongoDatabase {
  readonly server: ServerProcess;
  readonly #directory: string;
  readonly #clients: MongoClient[] = [];

  private constructor(server: ServerProcess, directory: string) {
    this.server = server;
    this.#directory = directory;
  }

  /** Starts one that ends after the test `t`, or without one after the tests of the file. */
  static async start(flags: readonly string[] = [], t?: TestContext): Promise<MongoDatabase> {
    const directory = await mkdtemp(join(tmpdir(), "cronosdb-mongo-"));
    const given = withLayout(["--mongo-addr", "127.0.0.1:0", ...flags]);
    const server = await ServerProcess.start(directory, ...given);
    const database = new MongoDatabase(server, directory);
    (t ?? { after }).after(() => database.#stop());
    return database;
  }

  get address(): string {
    return this.server.ready.mongo ?? "";
  }

  /** A client that is closed at the end. `login` is "name:password@". */
  async connect(options: MongoClientOptions = {}, login = ""): Promise<MongoClient> {
    const client = new MongoClient(`mongodb://${login}${this.address}/`, {
      serverSelectionTimeoutMS: 60_000,
      ...options,
    });
    this.#clients.push(client);
    return client.connect();
  }

  async #stop(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()));
    await this.server.stop();
    await rm(this.#directory, { recursive: true, force: true });
  }
}

let names = 0;

/** A database of its own for a test. */
export function freshDatabase(client: MongoClient): Db {
  return client.db(`test${++names}`);
}
