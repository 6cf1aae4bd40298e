/**
 * The KeyOperationContext of a session: one object that is reused for all its operations.
 */
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import type { Keyspace } from "../../models/keys/rows.ts";
import { numberedDatabaseId, numberedDatabasePath } from "../../models/namespaces/databases.ts";
import type { SharedKeyspaceServices } from "./shared-keyspace-services.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";

export class SessionKeyContext implements KeyOperationContext {
  /** The state shared by all sessions, which is notified of key changes. */
  readonly watcher: SharedKeyspaceServices;
  #namespace: SessionNamespace;
  #space: Keyspace;
  #now = 0;

  constructor(watcher: SharedKeyspaceServices, namespace: SessionNamespace) {
    this.watcher = watcher;
    this.#namespace = namespace;
    this.#space = watcher.spaceOf(namespace);
  }

  get space(): Keyspace {
    return this.#space;
  }

  /** The wall-clock time of the current operation, in Unix ms. */
  get now(): number {
    return this.#now;
  }

  /** Returns a context for another numbered database of the same namespace, with the same time. */
  inDatabase(database: number): KeyOperationContext {
    const id = numberedDatabaseId(this.#namespace.id, database);
    if (id === this.#namespace.id) return this;
    const space = this.watcher.spaceOf({
      id,
      name: numberedDatabasePath(this.#namespace.name, database),
    });
    return { space, now: this.#now, watcher: this.watcher };
  }

  /** Sets the namespace and the time for the next operation. */
  move(namespace: SessionNamespace, now: number): void {
    this.#now = now;
    if (namespace === this.#namespace) return;
    this.#namespace = namespace;
    this.#space = this.watcher.spaceOf(namespace);
  }
}
