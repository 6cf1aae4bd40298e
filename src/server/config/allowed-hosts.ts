/**
 * Parses and matches a host allowlist, which is comma-separated, or "off" for no hosts:
 *
 *   hooks.example   10.0.0.7:8080   [::1]   *.example.com   *
 *
 * An entry without a port allows all ports.
 */

export interface AllowedHost {
  /** The host in the form of URL.hostname. A leading `*` matches any prefix. */
  readonly name: string;
  readonly port: number | undefined;
}

/** Parses a host list. Returns undefined if any entry is invalid. */
export function parseAllowedHosts(text: string): readonly AllowedHost[] | undefined {
  if (text.trim() === "off") return [];
  const hosts = text.split(",").map((each) => parseHost(each.trim()));
  return hosts.every((host) => host !== undefined) ? hosts : undefined;
}

export function formatAllowedHost({ name, port }: AllowedHost): string {
  return port === undefined ? name : `${name}:${port}`;
}

/**
 * Returns the entry that allows the URL's host and port, preferring an exact match to a wildcard.
 */
export function findAllowedHost(hosts: readonly AllowedHost[], url: URL): AllowedHost | undefined {
  const port = Number(url.port || (url.protocol === "https:" ? 443 : 80));
  const onPort = hosts.filter((host) => (host.port ?? port) === port);
  return (
    onPort.find(({ name }) => name === url.hostname) ??
    onPort.find(({ name }) => name.startsWith("*") && url.hostname.endsWith(name.slice(1)))
  );
}

function parseHost(text: string): AllowedHost | undefined {
  const form = /^(\*$|\*(?=:)|\*\.)?(\[[\da-f:.]+\]|[^\s:/?#@*\\]*)(?::(\d{1,5}))?$/i;
  const [, wildcard = "", name, digits] = form.exec(text) ?? [];
  const port = digits === undefined ? undefined : Number(digits);
  if (name === undefined || (port !== undefined && (port < 1 || port > 65_535))) return undefined;
  if (wildcard === "*") return { name: wildcard, port };
  const url = `http://${name}`;
  const hostname = URL.canParse(url) ? new URL(url).hostname : "*";
  // Reject a "*" in the parsed name: URL decodes %2a to "*", which must not become a wildcard.
  return hostname.includes("*") ? undefined : { name: wildcard + hostname, port };
}
