/** Sends permission test requests over the MongoDB protocol, using the official driver. */
import { MongoClient, MongoServerError } from "mongodb";
import { onOneLine } from "./access-result.ts";
import type { AccessResult, AccessAttempt } from "./access-result.ts";
import { password } from "./users.ts";
import type { Credentials } from "./users.ts";

export interface MongoRequest {
  readonly credentials: Credentials;
  readonly database: string;
  readonly command: object;
}

/** MongoDB's error codes for denied, unauthenticated and malformed commands. */
const UNAUTHORIZED = 13;
const AUTHENTICATION_FAILED = 18;
const malformed: ReadonlySet<unknown> = new Set([9, 59, 40414, 40415]);

export class MongoRequester {
  readonly #address: string;
  /** The cached clients, by user name. */
  readonly #clients = new Map<string, Promise<MongoClient>>();
  readonly #opened: Promise<MongoClient>[] = [];

  constructor(address: string) {
    this.#address = address;
  }

  async ask({ credentials, database, command }: MongoRequest): Promise<AccessAttempt> {
    const client = await this.#clientFor(credentials);
    const request = JSON.stringify(command);
    // A client that has logged out cannot be reused.
    if ("logout" in command) this.#clients.clear();
    try {
      const answer = await client.db(database).command(structuredClone(command));
      return { outcome: "allowed", text: onOneLine(JSON.stringify(answer)), request };
    } catch (error) {
      if (!(error instanceof MongoServerError)) throw error;
      return { outcome: outcomeOf(error), text: `${error.code} ${error.message}`, request };
    }
  }

  async close(): Promise<void> {
    const clients = await Promise.all(this.#opened);
    await Promise.all(clients.map((client) => client.close()));
  }

  /** Returns the user's client, or an unauthenticated client if the login fails. */
  #clientFor(credentials: Credentials): Promise<MongoClient> {
    const name = credentials.kind === "password" ? credentials.name : "";
    let client = this.#clients.get(name);
    if (client === undefined) {
      client =
        name === ""
          ? this.#connect("")
          : this.#connect(`${name}:${password}@`).catch(() => {
              return this.#connect("");
            });
      this.#clients.set(name, client);
      this.#opened.push(client);
    }
    return client;
  }

  #connect(login: string): Promise<MongoClient> {
    return new MongoClient(`mongodb://${login}${this.#address}/`, { maxPoolSize: 5 }).connect();
  }
}

function outcomeOf({ code, message }: MongoServerError): AccessResult["outcome"] {
  if (code === AUTHENTICATION_FAILED || /requires authentication/.test(message)) {
    return "unknown user";
  }
  if (code === UNAUTHORIZED) return "refused";
  return malformed.has(code) ? "malformed" : "allowed";
}
