/**
 * Builds the error for a data directory with missing files. The usual cause is an incomplete copy,
 * because git, Docker and sync or backup programs skip files that match an ignore file.
 */
import { CronosError } from "./errors.ts";

/**
 * Returns a CORRUPTION error for the missing `file`. `state` describes what exists and what is
 * missing. Set `isRepairable` if the remaining data is usable without the file.
 */
export function missingFileError(
  state: string,
  file: string,
  { isRepairable = false }: { readonly isRepairable?: boolean } = {},
): CronosError {
  const advice =
    "Copy the whole directory again, and check if an ignore file (.gitignore, .dockerignore) " +
    "excluded something";
  const repairHint = isRepairable
    ? ". To continue without the missing files, run `cronosdb repair`"
    : "";
  return new CronosError("CORRUPTION", `${state}. ${advice}${repairHint}`, { details: { file } });
}
