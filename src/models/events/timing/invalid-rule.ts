/** Creates the errors for invalid fields of a recurrence rule. */
import { CronosError } from "../../../base/errors.ts";

/** The maximum length of a value quoted in an error message, including the quotes. */
const shownCharactersMax = 258;

/**
 * Returns an INVALID_ARGUMENT error with the field, its value, the expected form and any reason.
 */
export function invalidScheduleRuleError(
  field: string,
  value: unknown,
  { expected, reason }: { readonly expected: string; readonly reason?: string | undefined },
): CronosError {
  const why = reason === undefined ? "" : `: ${reason}`;
  const got = (JSON.stringify(value) ?? String(value)).slice(0, shownCharactersMax);
  return new CronosError("INVALID_ARGUMENT", `${field} must be ${expected}: got ${got}${why}`, {
    details: { field, value },
  });
}

/** Formats suggestions as "Did you mean …?". Returns undefined if there are none. */
export function didYouMean(...names: readonly (string | undefined)[]): string | undefined {
  const meant = names.filter((name) => name !== undefined).map((name) => JSON.stringify(name));
  return meant.length === 0 ? undefined : `Did you mean ${meant.join(" or ")}?`;
}
