/** A protocol-independent form of a response, classified by its authorization outcome. */

export interface AccessResult {
  /** "malformed" means that the request was invalid, so no authorization decision was made. */
  readonly outcome: "allowed" | "refused" | "unknown user" | "malformed";
  readonly text: string;
}

export interface AccessAttempt extends AccessResult {
  /** The text of the request, for failure messages. */
  readonly request: string;
}

/** Replaces line breaks and other unprintable characters with spaces. */
export function onOneLine(text: string): string {
  return text.replaceAll(/[^\x20-\x7e]+/g, " ").trimEnd();
}
