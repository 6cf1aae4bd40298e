/** Runs the code of examples/saas, and checks what its customers and external services see. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "esbuild";
import { getOrCreate } from "../../../src/base/maps.ts";
import type { Database } from "../../../src/index.ts";
import { until } from "../../support/until.ts";

interface SaasApp {
  readonly services: object;
  configure(db: Database): Promise<void>;
  startWorkers(db: Database): void;
  signUp(db: Database, user: string): Promise<void>;
  subscribe(db: Database, user: string): Promise<boolean>;
  exportNotes(db: Database, user: string): Promise<string[]>;
}

/** Compiles the example into `directory`, against the same modules that this test uses. */
export async function loadSaas(directory: string): Promise<SaasApp> {
  const library = new URL("../../../src/index.js", import.meta.url).href;
  const resolveDir = fileURLToPath(new URL("../../../../examples/saas/src", import.meta.url));
  const modules = ["app", "trial", "export", "services"];
  const contents = modules.map((name) => `export * from "./${name}.ts";`).join("\n");
  const outfile = join(directory, "saas.mjs");
  await build({
    stdin: { contents, resolveDir },
    alias: { cronosdb: library },
    external: [library],
    bundle: true,
    format: "esm",
    outfile,
  });
  return import(pathToFileURL(outfile).href);
}

export class SaasCustomers {
  readonly users: string[] = [];
  readonly #app: SaasApp;
  readonly #db: Database;
  /** The idempotency keys that each external service has received for each user. */
  readonly #keys = new Map<string, Set<unknown>>();

  constructor(app: SaasApp, db: Database) {
    this.#app = app;
    this.#db = db;
    const record = (effect: string, key: unknown): true => {
      getOrCreate(this.#keys, effect, () => new Set()).add(key);
      return true;
    };
    Object.assign(app.services, {
      mail: async (user: string, _text: string, key: string) => void record(`mail ${user}`, key),
      charge: async (user: string, key: string) => record(`charge ${user}`, key),
      post: async (user: string, { headers }: RequestInit) => {
        record(`webhook ${user}`, new Headers(headers).get("idempotency-key"));
        return new Response();
      },
    });
  }

  /** A new customer signs up, subscribes, writes a note and exports it. */
  async visit(): Promise<void> {
    const user = `user-${this.users.length}`;
    this.users.push(user);
    await this.#app.signUp(this.#db, user);
    assert.equal(await this.#app.subscribe(this.#db, user), true);
    await this.#db.bucket("notes").insert({ user, text: "Tea" });
    assert.deepEqual(await this.#app.exportNotes(this.#db, user), ["Tea"]);
  }

  /** Each customer has one welcome mail, one charge and one webhook, and is on the paid plan. */
  async check(): Promise<void> {
    const effects = this.users.flatMap((user) => {
      return ["mail", "charge", "webhook"].map((service) => `${service} ${user}`);
    });
    const missing = (): string[] => effects.filter((effect) => !this.#keys.has(effect));
    await until(() => missing().length === 0, { explain: () => missing().join() });
    for (const effect of effects) assert.equal(this.#keys.get(effect)?.size, 1, effect);
    assert.equal(await this.#db.bucket("users").count({ plan: "pro" }), this.users.length);
  }
}
