/** A failure in one line, with what to do about it where that is known. */
import { toCronosError } from "../../base/errors.ts";
import { Refusal } from "./failures.ts";
import { safeLine } from "./safe-text.ts";

/** Of a message that repeats what was typed or stored. */
const CHARS_MAX = 3000;

/** Empty if there is nothing to say. `login` is how to log in where the user is. */
export function failureText(error: unknown, login: string): string {
  const { message } = toCronosError(error);
  const text = message.length > CHARS_MAX ? `${message.slice(0, CHARS_MAX)}…` : message;
  return safeLine(error instanceof Refusal && error.status === 401 ? `${text}; ${login}` : text);
}
