/**
 * Checks that the owners of continuous queries, subscriptions and bindings still have the
 * permissions that these tasks need. Definitions without an owner, including all that earlier
 * versions stored, run as the server.
 */
import { getOrCreate } from "../../../base/maps.ts";
import type { Statement } from "../../../influxql/ast.ts";
import type { NamedCatalogObject } from "../../../models/series/catalog/catalog-objects.ts";
import { fromBinaryString } from "../../auth/binary.ts";
import { requiredPrivileges } from "../access/series-privileges.ts";
import type { RequiredPrivilege } from "../access/series-privileges.ts";
import type { SeriesModels } from "../state/series-models.ts";

export type SeriesTaskKind = "continuous query" | "subscription" | "binding";

export interface SeriesTaskRequiredAccess {
  readonly privileges: readonly RequiredPrivilege[];
  /** The topic that a binding consumes. */
  readonly topic?: string;
  /** The topic of a rule file, or "" if it has none. */
  readonly publishesTo?: string;
}

export interface SeriesTaskPermissions {
  /**
   * Returns why a task may not run as this user, or undefined if it may. The user's name is a
   * binary string.
   */
  refusal(user: string, needs: SeriesTaskRequiredAccess): string | undefined;
  /** Reports every change that may affect refusal(). Returns the function that unsubscribes. */
  onChange(listener: () => void): () => void;
}

/** Identifies the definition of a task. */
export interface SeriesTaskId {
  readonly databaseId: number;
  readonly name: string;
}

export function seriesTaskKey({ databaseId, name }: SeriesTaskId): string {
  return `${databaseId} ${name}`;
}

/** The extra columns that SHOW statements display for a task. */
export interface SeriesTaskOwnerStatus {
  /** The owner's name, or undefined if the task runs as the server. */
  readonly user: string | undefined;
  /** Either "running", or "stopped: " followed by the reason. */
  readonly status: string;
}

type OwnedTask = NamedCatalogObject<{ readonly user?: string | undefined }>;

type Models = Pick<
  SeriesModels,
  "catalog" | "continuousQueries" | "subscriptions" | "bindings" | "statements"
>;

export class SeriesTaskOwnerChecker {
  readonly #models: Models;
  readonly #permissions: Pick<SeriesTaskPermissions, "refusal">;
  readonly #warn: (message: string) => void;
  readonly #needs = new WeakMap<Statement, SeriesTaskRequiredAccess>();
  /** The tasks that were already logged as stopped. */
  #loggedAsStopped: ReadonlySet<string> = new Set();

  constructor(options: {
    readonly models: Models;
    readonly rights: Pick<SeriesTaskPermissions, "refusal">;
    readonly warn: (message: string) => void;
  }) {
    this.#models = options.models;
    this.#permissions = options.rights;
    this.#warn = options.warn;
  }

  /** Returns why a task may not run, or undefined if it may run or no longer exists. */
  refusal(kind: SeriesTaskKind, taskId: SeriesTaskId): string | undefined {
    const user = this.#userOf(kind, taskId);
    return user === undefined
      ? undefined
      : this.#permissions.refusal(user, this.#needsOf(kind, taskId));
  }

  /** Whether the last recheck() has found a task that may not run. */
  get hasStoppedTasks(): boolean {
    return this.#loggedAsStopped.size > 0;
  }

  state(kind: SeriesTaskKind, taskId: SeriesTaskId): SeriesTaskOwnerStatus {
    const user = this.#userOf(kind, taskId);
    const refusal = this.refusal(kind, taskId);
    return {
      user: user === undefined ? undefined : fromBinaryString(user),
      status: refusal === undefined ? "running" : `stopped: ${refusal}`,
    };
  }

  /**
   * Logs the tasks that have stopped or resumed. Must be called when definitions or permissions
   * change.
   */
  recheck(): void {
    const stopped = new Map<string, string>();
    const running = new Set<string>();
    for (const [kind, places] of this.#all()) {
      for (const taskId of places) {
        if (taskId.content.user === undefined) continue;
        const refusal = this.refusal(kind, taskId);
        if (refusal === undefined && this.#loggedAsStopped.size === 0) continue;
        const title = `${kind} "${taskId.name}" of database "${this.#databaseName(taskId)}"`;
        if (refusal === undefined) running.add(title);
        else stopped.set(title, refusal);
      }
    }
    for (const [title, refusal] of stopped) {
      if (!this.#loggedAsStopped.has(title)) this.#warn(`Stopped ${title}: ${refusal}`);
    }
    for (const title of this.#loggedAsStopped) {
      if (running.has(title)) this.#warn(`Resumed ${title}`);
    }
    this.#loggedAsStopped = new Set(stopped.keys());
  }

  #all(): readonly (readonly [SeriesTaskKind, readonly OwnedTask[]])[] {
    const { continuousQueries, subscriptions, bindings } = this.#models;
    return [
      ["continuous query", continuousQueries.list()],
      ["subscription", subscriptions.list()],
      ["binding", bindings.list()],
    ];
  }

  #userOf(kind: SeriesTaskKind, { databaseId, name }: SeriesTaskId): string | undefined {
    const { continuousQueries, subscriptions, bindings } = this.#models;
    switch (kind) {
      case "continuous query":
        return continuousQueries.get(databaseId, name)?.user;
      case "subscription":
        return subscriptions.get(databaseId, name)?.user;
      case "binding":
        return bindings.get(databaseId, name)?.user;
    }
  }

  #needsOf(kind: SeriesTaskKind, taskId: SeriesTaskId): SeriesTaskRequiredAccess {
    const { continuousQueries, bindings, statements } = this.#models;
    if (kind === "subscription") {
      return { privileges: [{ privilege: "READ", database: this.#databaseName(taskId) }] };
    }
    const definitions = kind === "binding" ? bindings : continuousQueries;
    const text = definitions.get(taskId.databaseId, taskId.name)?.text ?? "";
    const statement = statements.parse(text);
    if (statement === undefined) return { privileges: [] };
    return getOrCreate(this.#needs, statement, () => needsOfStatement(statement));
  }

  #databaseName({ databaseId }: SeriesTaskId): string {
    return this.#models.catalog.databaseById(databaseId)?.name ?? "";
  }
}

function needsOfStatement(statement: Statement): SeriesTaskRequiredAccess {
  if (statement.kind === "create binding") {
    const { database, topic } = statement;
    return { privileges: [{ privilege: "WRITE", database }], topic };
  }
  return { privileges: requiredPrivileges(statement) };
}
