/**
 * Errors about namespaces. `details.word` is the first word of the reply over RESP, `details.reply`
 * the rest of it, if that is not the message.
 */
import { CronosError } from "../../base/errors.ts";
import type { ErrorCode } from "../../base/errors.ts";

export function noSuchNamespaceError(path: string): CronosError {
  return error("NOT_FOUND", `No such namespace: '${path}'`, { path, word: "NOSUCHNAMESPACE" });
}

/** Returns the error for an operation in a missing namespace, with a hint on how to create it. */
export function noSuchNamespaceErrorWithHint(path: string): CronosError {
  const { code, message: reply, details } = noSuchNamespaceError(path);
  const how = `create it with db.namespaces.create(${JSON.stringify(path)}) or NAMESPACE CREATE`;
  return new CronosError(code, `${reply}: ${how}`, { details: { ...details, reply } });
}

/**
 * Returns the error for a transaction whose namespace has lost its path to another namespace. If the
 * server began the transaction for a single command, it runs the command again.
 */
export function namespaceReplacedError(path: string): CronosError {
  const { code, message, details } = noSuchNamespaceError(path);
  return new CronosError(code, message, { details: { ...details, isReplaced: true } });
}

export function namespaceExistsError(path: string): CronosError {
  const details = { path, word: "NAMESPACEALREADYEXISTS" };
  return error("ALREADY_EXISTS", `Namespace already exists: ${path}`, details);
}

export function namespaceBeingRemovedError(path: string): CronosError {
  const details = { path, word: "NAMESPACEBEINGREMOVED" };
  return error("NOT_FOUND", `Namespace '${path}' is being removed`, details);
}

export function invalidNamespaceError(path: string, message: string): CronosError {
  return error("INVALID_ARGUMENT", message, { path });
}

function error(
  code: ErrorCode,
  message: string,
  details: Readonly<Record<string, string>>,
): CronosError {
  return new CronosError(code, message, { details });
}
