/** Resolves the name of a namespace to its id, and caches the result until namespaces change. */
import { baseNamespaceId, baseNamespacePath } from "../../models/namespaces/databases.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import { globalNamespace } from "../common/session-namespace.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";
import { requireLiveNamespace } from "../keys/expected-namespace.ts";
import type { SessionState } from "./session-state.ts";

/** Placeholder id of a namespace that has not been resolved yet. */
const UNKNOWN_ID = -1;

export class CachedNamespaceResolver {
  readonly #state: SessionState;
  #namespace: SessionNamespace;
  /** The version of the namespace tree in which `#namespace` was found. */
  #version = 0;
  /**
   * The transactions whose commits already check that the namespace still exists. The set is weak,
   * or an idle session would keep the data of its last transaction.
   */
  #checking: WeakSet<InteractiveTransaction> | undefined;

  /** The namespace need not exist yet. */
  constructor(state: SessionState, name: string) {
    this.#state = state;
    this.#namespace = name === globalNamespace.name ? globalNamespace : { id: UNKNOWN_ID, name };
  }

  /** Resolves the name immediately. Throws NOT_FOUND, or INVALID_ARGUMENT for a malformed name. */
  static existing(state: SessionState, name: string): CachedNamespaceResolver {
    const lookup = new CachedNamespaceResolver(state, name);
    lookup.#refresh();
    return lookup;
  }

  get name(): string {
    return this.#namespace.name;
  }

  /** Throws NOT_FOUND if the namespace does not exist, or was moved or removed. */
  resolve(transaction: InteractiveTransaction | undefined): SessionNamespace {
    const found = this.#find(transaction);
    if (transaction === undefined) return found;
    this.#state.namespaceNames.set(found.id, found.name);
    transaction.namespaceIds.add(found.id);
    return found;
  }

  #find(transaction: InteractiveTransaction | undefined): SessionNamespace {
    if (this.#namespace === globalNamespace) return globalNamespace;
    const state = this.#state;
    if (state.assumed?.name === this.#namespace.name) {
      const live = requireLiveNamespace(state.assumed);
      state.assumedPaths.set(baseNamespaceId(live.id), baseNamespacePath(live.name));
      return live;
    }
    if (state.namespaces.version !== this.#version) this.#refresh();
    if (transaction !== undefined && this.#checking?.has(transaction) !== true)
      this.#checkExistsAtCommit(transaction);
    return this.#namespace;
  }

  #refresh(): void {
    const state = this.#state;
    const found = state.namespaces.find(state.newestView(), this.#namespace.name);
    if (found.id !== this.#namespace.id) {
      this.#namespace = found;
      // A transaction that uses both namespaces must fail, even if the first gets its name back.
      this.#checking = undefined;
    }
    // Do not cache the result during an operation, which may have created the namespace and may
    // still be undone.
    this.#version = state.operation === undefined ? state.namespaces.version : 0;
  }

  /**
   * Makes the commit check that the namespace still exists. Otherwise a commit after a purge of the
   * namespace would leave orphaned rows.
   */
  #checkExistsAtCommit(transaction: InteractiveTransaction): void {
    const { namespaces } = this.#state;
    const { id, name } = this.#namespace;
    transaction.checkAtCommit((view) => namespaces.check(view, { id, name }));
    (this.#checking ??= new WeakSet()).add(transaction);
  }
}
