/**
 * A login in the place of a request's `authorization`, so that all that asks for the sender of a
 * request finds it. Only the server itself puts it there, after it has checked the origin of the
 * cookie: no header that comes over a network begins with a null.
 */
const mark = "\0";

export function loginHeader(token: string): string {
  return mark + token;
}

/** Undefined: the header is something else. */
export function loginTokenIn(header: string | undefined): string | undefined {
  return header?.startsWith(mark) === true ? header.slice(mark.length) : undefined;
}

/** The user that a token claims to be of; binary. */
export function userOfToken(token: string): string {
  return Buffer.from(token.split(".", 1)[0] ?? "", "base64url").toString("latin1");
}
