/** Argument validation shared by paginated listings. */
import { CronosError } from "../../base/errors.ts";

const LIMIT_DEFAULT = 100;
const LIMIT_MAX = 10_000;

/**
 * Returns the requested page size or the default. Throws INVALID_ARGUMENT unless it is 1 to 10,000.
 */
export function resolvePageLimit(limit: number | undefined): number {
  if (limit === undefined) return LIMIT_DEFAULT;
  if (Number.isInteger(limit) && limit >= 1 && limit <= LIMIT_MAX) return limit;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Page limit must be an integer from 1 to ${LIMIT_MAX}: got ${limit}`,
  );
}

/** Throws INVALID_ARGUMENT for a page token that this listing did not issue. */
export function throwInvalidPageToken(token: string): never {
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Page token must be the "next" of an earlier page of the same listing: got ${token}`,
  );
}
