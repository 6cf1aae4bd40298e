/**
 * Binds the names that a transaction uses to their namespaces, over all of its attempts. Otherwise a
 * retry could commit into another namespace that has taken the name since the previous attempt.
 *
 * The library and connect() use a session for the attempts of one transaction until a commit succeeds,
 * and discard it after any other outcome. Other gRPC clients do not promise that, so the server clears
 * their pins at each begin. connect() also keeps a copy, which it gives to the next session if it loses one.
 *
 * The pins outlast a refusal, because the attempt may still end with a conflict and be retried.
 */
import { namespaceReplacedError } from "../../models/namespaces/namespace-error.ts";
import { globalNamespace } from "../common/session-namespace.ts";
import type { NamespacesService } from "../keys/namespaces-service.ts";

export class NamespacePins {
  #ids: Map<string, number> | undefined;
  #added: [string, number][] | undefined;

  /** Throws NOT_FOUND if the name referred to another namespace when it was first used. */
  check(namespaces: Pick<NamespacesService, "findNewest">, name: string): void {
    if (name === globalNamespace.name) return;
    const id = namespaces.findNewest(name)?.id;
    // The call itself reports a missing namespace.
    if (id === undefined) return;
    const pinned = this.#ids?.get(name);
    if (pinned === id) return;
    if (pinned !== undefined) throw namespaceReplacedError(name);
    (this.#ids ??= new Map()).set(name, id);
    (this.#added ??= []).push([name, id]);
  }

  /** Returns the ids by name that were pinned since the last call, for a retry in another session. */
  takeNew(): Record<string, number> | undefined {
    const added = this.#added;
    this.#added = undefined;
    return added && Object.fromEntries(added);
  }

  replace(ids: Readonly<Record<string, number>>): void {
    this.#ids = new Map(Object.entries(ids));
  }

  clear(): void {
    this.#ids = this.#added = undefined;
  }
}
