/**
 * Parses namespace paths, which are dot-separated names that start with the top-level namespace.
 */
import { databaseNumberFromPath } from "./databases.ts";
import { invalidNamespaceError } from "./namespace-error.ts";

export const NAMESPACE_DEPTH_MAX = 10;
/** Longest part of a path, in bytes of UTF-8. */
export const NAMESPACE_NAME_BYTES_MAX = 255;

const reservedName = "__internal__";
const PATH_SHOWN_MAX = 100;

/** Splits a path into its names. Throws INVALID_ARGUMENT if the path is invalid or reserved. */
export function parseNamespacePath(path: string): readonly string[] {
  const names = path.split(".", NAMESPACE_DEPTH_MAX + 1);
  const shown = path.slice(0, PATH_SHOWN_MAX);
  if (names.includes(reservedName)) {
    throw invalidNamespaceError(shown, `Namespace '${shown}' is reserved for internal use`);
  }
  if (databaseNumberFromPath(path) !== 0) {
    const text = `Namespace '${shown}' is a numbered database: expected the path before its '..'`;
    throw invalidNamespaceError(shown, text);
  }
  if (/\.\.db\d+$/.test(path)) {
    const expected = "expected ..db1 to ..db15; database 0 is the namespace itself";
    throw invalidNamespaceError(
      shown,
      `Namespace '${shown}' is not a numbered database: ${expected}`,
    );
  }
  if (names.length > NAMESPACE_DEPTH_MAX) throw namespaceTooDeepError(shown);
  for (const name of names) {
    const bytes = Buffer.byteLength(name);
    if (bytes > 0 && bytes <= NAMESPACE_NAME_BYTES_MAX) continue;
    throw invalidNamespaceError(
      shown,
      `Namespace '${shown}' must have names of 1 to ${NAMESPACE_NAME_BYTES_MAX} bytes between its dots`,
    );
  }
  return names;
}

export function namespaceTooDeepError(path: string): Error {
  return invalidNamespaceError(
    path,
    `Namespace '${path}' exceeds the maximum allowed depth of ${NAMESPACE_DEPTH_MAX}`,
  );
}
