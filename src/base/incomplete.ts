/**
 * The error for a data directory that files are missing from. Usually it is an incomplete copy:
 * git, Docker and sync or backup programs exclude files that an ignore file names.
 */
import { CronosError } from "./errors.ts";

/**
 * `state` describes what exists and what is missing; `file` is the missing file. `isRepairable`:
 * the rest can be used without it.
 */
export function incompleteError(
  state: string,
  file: string,
  { isRepairable = false }: { readonly isRepairable?: boolean } = {},
): CronosError {
  const advice =
    "Copy the whole directory again, and check if an ignore file (.gitignore, .dockerignore) " +
    "excluded something";
  const way = isRepairable ? ". To continue without the missing files, run `cronosdb repair`" : "";
  return new CronosError("CORRUPTION", `${state}. ${advice}${way}`, { details: { file } });
}
