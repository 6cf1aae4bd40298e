/**
 * Parses the server address and credentials that the user enters, such as
 * http://user:password@host:8080.
 */
import { CronosError } from "../base/errors.ts";

/** Parses a URL in which `http://` is optional. Throws INVALID_ARGUMENT if it is invalid. */
export function parseServerUrl(url: string): URL {
  const text = url.includes("://") ? url : `http://${url}`;
  try {
    return new URL(text);
  } catch {
    const expected = "URL must be as http://host:8080";
    throw new CronosError("INVALID_ARGUMENT", `${expected}: got ${urlWithoutCredentials(url)}`);
  }
}

export interface Login {
  readonly user: string;
  readonly password: string;
}

type GivenLogin = { readonly [Part in keyof Login]?: string | undefined };
type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Returns the credentials from the flags, or otherwise from the URL. The password falls back to
 * CRONOS_PASSWORD, which other users of the machine cannot see, so use this only for a CronosDB
 * server. A password without a user belongs to the user "default".
 */
export function resolveLogin(
  url: URL,
  given: GivenLogin = {},
  env: Environment = process.env,
): Login | undefined {
  const user = given.user ?? decoded(url.username);
  const password = given.password ?? (decoded(url.password) || (env["CRONOS_PASSWORD"] ?? ""));
  return user === "" && password === "" ? undefined : { user: user || "default", password };
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    const text = "Invalid user or password in the URL: expected %25 for %";
    throw new CronosError("INVALID_ARGUMENT", text);
  }
}

/** Returns the URL without its user and password. */
export function urlWithoutCredentials(url: string): string {
  return url.replace(/\/\/[^/]*@/, "//").replace(/^[^/]*@/, "");
}
