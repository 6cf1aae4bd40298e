/**
 * Encodes a login token as a request's `authorization` value, so that all code that identifies the
 * sender also works for cookie logins. Only the server sets such a value, after checking the
 * cookie's origin. It cannot be forged, because a header from the network never starts with a NUL.
 */
const mark = "\0";

export function encodeLoginHeader(token: string): string {
  return mark + token;
}

/** Returns the login token in the header, or undefined if it is an ordinary header. */
export function loginTokenFromHeader(header: string | undefined): string | undefined {
  return header?.startsWith(mark) === true ? header.slice(mark.length) : undefined;
}

/** Returns the user name in a token as a binary string, without verifying the token. */
export function userOfToken(token: string): string {
  return Buffer.from(token.split(".", 1)[0] ?? "", "base64url").toString("latin1");
}
