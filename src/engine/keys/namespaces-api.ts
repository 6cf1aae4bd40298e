/** The tree of namespaces, for users of the library. */

/** The tree of namespaces. Paths are names joined by dots: "shop.orders". */
export interface NamespacesApi {
  /** Creates those above, too. ALREADY_EXISTS if it exists. */
  create(path: string): Promise<void>;
  exists(path: string): Promise<boolean>;
  /** Names of the children of a namespace, or of the top-level namespaces. */
  list(path?: string): Promise<string[]>;
  /** Moves a namespace, with all in and below it, to another path. */
  move(from: string, to: string): Promise<void>;
  /** Removes a namespace and all below it from use, until they are purged. */
  remove(path: string): Promise<void>;
  /** Deletes a removed namespace with all in and below it. */
  purge(path: string): Promise<void>;
}
