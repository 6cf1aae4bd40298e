/**
 * Checks that the owners of continuous queries, subscriptions and bindings still have the
 * permissions that these tasks need. Definitions without an owner, including all that earlier
 * versions stored, run as the server.
 */
import { getOrCreate } from "../../../base/maps.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import { fromBinaryString } from "../../auth/binary.ts";
import { requirementsOf } from "../access/series-privileges.ts";
import type { Requirement } from "../access/series-privileges.ts";
import type { SeriesModels } from "../state/series-models.ts";

export type WorkKind = "continuous query" | "subscription" | "binding";

export interface WorkNeeds {
  readonly privileges: readonly Requirement[];
  /** The topic that a binding consumes. */
  readonly topic?: string;
}

export interface WorkPermissions {
  /**
   * Returns why a task may not run as this user, or undefined if it may. The user's name is a
   * binary string.
   */
  refusal(user: string, needs: WorkNeeds): string | undefined;
  /** Reports every change that may affect refusal(). Returns the function that unsubscribes. */
  onChange(listener: () => void): () => void;
}

/** Identifies the definition of a task. */
export interface WorkPlace {
  readonly databaseId: number;
  readonly name: string;
}

/** The extra columns that SHOW statements display for a task. */
export interface WorkState {
  /** The owner's name, or undefined if the task runs as the server. */
  readonly user: string | undefined;
  /** Either "running", or "stopped: " followed by the reason. */
  readonly status: string;
}

type Models = Pick<SeriesModels, "catalog" | "continuousQueries" | "subscriptions" | "bindings">;

export class WorkUsers {
  readonly #models: Models;
  readonly #rights: Pick<WorkPermissions, "refusal">;
  readonly #warn: (message: string) => void;
  /** The required permissions, cached by statement text until a definition changes. */
  readonly #needs = new Map<string, WorkNeeds>();
  /** The tasks that were already logged as stopped. */
  #told: ReadonlySet<string> = new Set();

  constructor(options: {
    readonly models: Models;
    readonly rights: Pick<WorkPermissions, "refusal">;
    readonly warn: (message: string) => void;
  }) {
    this.#models = options.models;
    this.#rights = options.rights;
    this.#warn = options.warn;
  }

  /** Returns why a task may not run, or undefined if it may run or no longer exists. */
  refusal(kind: WorkKind, place: WorkPlace): string | undefined {
    const user = this.#userOf(kind, place);
    return user === undefined ? undefined : this.#rights.refusal(user, this.#needsOf(kind, place));
  }

  state(kind: WorkKind, place: WorkPlace): WorkState {
    const user = this.#userOf(kind, place);
    const refusal = this.refusal(kind, place);
    return {
      user: user === undefined ? undefined : fromBinaryString(user),
      status: refusal === undefined ? "running" : `stopped: ${refusal}`,
    };
  }

  /**
   * Logs the tasks that have stopped or resumed. Must be called when definitions or permissions
   * change.
   */
  look(): void {
    this.#needs.clear();
    const stopped = new Map<string, string>();
    const running = new Set<string>();
    for (const [kind, places] of this.#all()) {
      for (const place of places) {
        if (this.#userOf(kind, place) === undefined) continue;
        const title = `${kind} "${place.name}" of database "${this.#databaseName(place)}"`;
        const refusal = this.refusal(kind, place);
        if (refusal === undefined) running.add(title);
        else stopped.set(title, refusal);
      }
    }
    for (const [title, refusal] of stopped) {
      if (!this.#told.has(title)) this.#warn(`Stopped ${title}: ${refusal}`);
    }
    for (const title of this.#told) {
      if (running.has(title)) this.#warn(`Resumed ${title}`);
    }
    this.#told = new Set(stopped.keys());
  }

  #all(): readonly (readonly [WorkKind, readonly WorkPlace[]])[] {
    const { continuousQueries, subscriptions, bindings } = this.#models;
    return [
      ["continuous query", continuousQueries.list()],
      ["subscription", subscriptions.list()],
      ["binding", bindings.list()],
    ];
  }

  #userOf(kind: WorkKind, { databaseId, name }: WorkPlace): string | undefined {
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

  #needsOf(kind: WorkKind, place: WorkPlace): WorkNeeds {
    const { continuousQueries, bindings } = this.#models;
    if (kind === "subscription") {
      return { privileges: [{ privilege: "READ", database: this.#databaseName(place) }] };
    }
    const definitions = kind === "binding" ? bindings : continuousQueries;
    const text = definitions.get(place.databaseId, place.name)?.text ?? "";
    return getOrCreate(this.#needs, text, () => needsOfText(text));
  }

  #databaseName({ databaseId }: WorkPlace): string {
    return this.#models.catalog.databases.find(({ id }) => id === databaseId)?.name ?? "";
  }
}

function needsOfText(text: string): WorkNeeds {
  const [statement] = parseQuery(text);
  if (statement?.kind === "create binding") {
    const { database, topic } = statement;
    return { privileges: [{ privilege: "WRITE", database }], topic };
  }
  return { privileges: statement === undefined ? [] : requirementsOf(statement) };
}
