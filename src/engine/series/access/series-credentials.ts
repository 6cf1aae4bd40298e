/**
 * Parses the credentials of a request, in the forms that InfluxDB 1.x clients send:
 *
 *   ?u=name&p=password
 *   Authorization: Basic base64(name:password)
 *   Authorization: Token name:password
 *   Authorization: Token key, Bearer key       an API key (series-keys.ts)
 */
import { toBinaryString } from "../../auth/binary.ts";
import { loginTokenFromHeader, userOfToken } from "../../auth/login-header.ts";

/**
 * Parsed credentials. Names and passwords are binary strings. "none" means that the credentials are
 * missing or malformed.
 */
export type SeriesCredentials =
  | { readonly kind: "none" }
  | { readonly kind: "password"; readonly name: string; readonly password: string }
  | { readonly kind: "login"; readonly name: string; readonly token: string }
  | { readonly kind: "key"; readonly key: string };

/** Reads credentials from the URL's parameters, or otherwise from the Authorization header. */
export function parseSeriesCredentials(
  parameters: ReadonlyMap<string, string>,
  header: string | undefined,
): SeriesCredentials {
  const name = parameters.get("u") ?? "";
  const password = parameters.get("p") ?? "";
  if (name !== "" && password !== "") {
    return { kind: "password", name: toBinaryString(name), password: toBinaryString(password) };
  }
  if (header === undefined) return { kind: "none" };
  const token = loginTokenFromHeader(header);
  if (token !== undefined) return { kind: "login", name: userOfToken(token), token };
  const [, scheme = "", rest = ""] = /^(Basic|Token|Bearer) +(\S.*?) *$/i.exec(header) ?? [];
  switch (scheme.toLowerCase()) {
    case "basic":
      return (
        parseNameAndPassword(Buffer.from(rest, "base64").toString("latin1")) ?? { kind: "none" }
      );
    case "token":
      return parseNameAndPassword(rest) ?? { kind: "key", key: rest };
    case "bearer":
      return { kind: "key", key: rest };
    default:
      return { kind: "none" };
  }
}

function parseNameAndPassword(text: string): SeriesCredentials | undefined {
  const colon = text.indexOf(":");
  if (colon < 0) return undefined;
  return { kind: "password", name: text.slice(0, colon), password: text.slice(colon + 1) };
}
