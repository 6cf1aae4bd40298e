/** The sender of a query, as far as results depend on it. Rights are looked up for each query. */
export interface QueryAsker {
  /** Distinguishes the queries of different senders. */
  readonly id: string;
  /**
   * The user in whose name background work runs that the query creates, such as a continuous query;
   * undefined: none.
   */
  readonly user: string | undefined;
  /** The user or API key as people know it, and its address. Absent: this process. */
  readonly label?: string;
  readonly client?: string | undefined;
  readonly isAdmin: boolean;
  /** Whether it may know that there is a database. */
  sees(database: string): boolean;
  mayRead(database: string): boolean;
}

/** This process, which may do everything. */
export const localAsker: QueryAsker = {
  id: "",
  user: undefined,
  isAdmin: true,
  sees: () => true,
  mayRead: () => true,
};
