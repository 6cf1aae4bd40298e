/** The result type of paginated listings. */

/**
 * A page of a listing. `next` continues it, and is absent at the end. A page has at most 4 MiB, so
 * it may have fewer items than the limit.
 */
export interface Page<T> {
  readonly items: readonly T[];
  readonly next?: string;
}
