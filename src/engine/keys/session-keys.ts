/**
 * The KeyContext of a session: one object that is reused for all its operations.
 */
import type { KeyContext } from "../../models/keys/keys.ts";
import type { Keyspace } from "../../models/keys/rows.ts";
import { databaseId, databasePath } from "../../models/namespaces/databases.ts";
import type { KeysShared } from "./keys-shared.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";

export class SessionKeys implements KeyContext {
  /** What is shared with other sessions; it watches what happens. */
  readonly watcher: KeysShared;
  #namespace: SessionNamespace;
  #space: Keyspace;
  #now = 0;

  constructor(watcher: KeysShared, namespace: SessionNamespace) {
    this.watcher = watcher;
    this.#namespace = namespace;
    this.#space = watcher.spaceOf(namespace);
  }

  get space(): Keyspace {
    return this.#space;
  }

  /** Wall clock, Unix ms. */
  get now(): number {
    return this.#now;
  }

  /** The same moment in a numbered database of its namespace; itself for the selected one. */
  inDatabase(database: number): KeyContext {
    const id = databaseId(this.#namespace.id, database);
    if (id === this.#namespace.id) return this;
    const space = this.watcher.spaceOf({ id, name: databasePath(this.#namespace.name, database) });
    return { space, now: this.#now, watcher: this.watcher };
  }

  /** Works in that namespace from now on. */
  move(namespace: SessionNamespace, now: number): void {
    this.#now = now;
    if (namespace === this.#namespace) return;
    this.#namespace = namespace;
    this.#space = this.watcher.spaceOf(namespace);
  }
}
