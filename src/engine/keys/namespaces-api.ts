/** The tree of namespaces, for users of the library. */

/** The tree of namespaces. Paths are names joined by dots: "shop.orders". */
export interface NamespacesApi {
  /** Creates a namespace and any missing parents. Rejects with ALREADY_EXISTS if it exists. */
  create(path: string): Promise<void>;
  /** Returns whether the namespace exists. */
  exists(path: string): Promise<boolean>;
  /** Lists the names of the children of a namespace, or of the top-level namespaces. */
  list(path?: string): Promise<string[]>;
  /** Moves a namespace, with its data and descendants, to another path. */
  move(from: string, to: string): Promise<void>;
  /** Disables a namespace and its descendants. Their data is kept until purge(). */
  remove(path: string): Promise<void>;
  /** Permanently deletes a removed namespace with its data and descendants. */
  purge(path: string): Promise<void>;
}
