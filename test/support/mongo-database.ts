/** Starts a server process with the MongoDB protocol enabled and connects the official driver. */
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

  /** Starts a server that stops after test `t`, or after the whole file if `t` is omitted. */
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

  /** Connects a client that is closed with the server. `login` has the form "name:password@". */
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

/** Returns a database with a unique name, to isolate a test from the others. */
export function freshDatabase(client: MongoClient): Db {
  return client.db(`test${++names}`);
}
