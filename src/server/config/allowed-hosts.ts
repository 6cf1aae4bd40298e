/**
 * Hosts that the operator allows, with commas between, or "off" for none:
 *
 *   hooks.example   10.0.0.7:8080   [::1]   *.example.com   *
 *
 * Without a port all are allowed.
 */

export interface AllowedHost {
  /** As URL.hostname has it, or with `*` at its front for any text. */
  readonly name: string;
  readonly port: number | undefined;
}

/** Undefined if one is invalid. */
export function parseHosts(text: string): readonly AllowedHost[] | undefined {
  if (text.trim() === "off") return [];
  const hosts = text.split(",").map((each) => parseHost(each.trim()));
  return hosts.every((host) => host !== undefined) ? hosts : undefined;
}

export function formatHost({ name, port }: AllowedHost): string {
  return port === undefined ? name : `${name}:${port}`;
}

/** The entry that allows the host and port of a URL; one that names it comes before a wildcard. */
export function allowing(hosts: readonly AllowedHost[], url: URL): AllowedHost | undefined {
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
  // URL makes a star of %2a.
  return hostname.includes("*") ? undefined : { name: wildcard + hostname, port };
}
