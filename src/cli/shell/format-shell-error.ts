/** Formats an error as a single line, with advice if authentication failed. */
import { toCronosError } from "../../base/errors.ts";
import { ServerError } from "./failures.ts";
import { escapeTerminalLine } from "./safe-text.ts";

/** The maximum length of a message, which may quote long input or stored data. */
const CHARS_MAX = 3000;

/**
 * Returns the error's message, which may be empty. The `login` advice is appended for HTTP status
 * 401.
 */
export function formatShellError(error: unknown, login: string): string {
  const { message } = toCronosError(error);
  const text = message.length > CHARS_MAX ? `${message.slice(0, CHARS_MAX)}…` : message;
  return escapeTerminalLine(
    error instanceof ServerError && error.status === 401 ? `${text}; ${login}` : text,
  );
}
