/**
 * Describes the caller of a query, whose identity and permissions can affect the results.
 * Permissions are looked up for each query.
 */
export interface QueryCaller {
  /** Identifies the caller, so that it can see its own running queries. */
  readonly id: string;
  /**
   * The user that owns background work created by the query, such as a continuous query. If
   * undefined, the work runs as the server.
   */
  readonly user: string | undefined;
  /**
   * The display name of the user or API key; `client` is its address. Both are absent for
   * in-process callers.
   */
  readonly label?: string;
  readonly client?: string | undefined;
  readonly isAdmin: boolean;
  /** Returns true if the caller may know that the database exists. */
  maySee(database: string): boolean;
  mayRead(database: string): boolean;
}

/** The in-process caller, which has all permissions. */
export const localQueryCaller: QueryCaller = {
  id: "",
  user: undefined,
  isAdmin: true,
  maySee: () => true,
  mayRead: () => true,
};
