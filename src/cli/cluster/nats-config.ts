/**
 * The one configuration of a NATS server. `cluster try` and the tests run it; deploy/nats.conf and
 * docs/operations/cluster.md contain it, which nats-config.test.ts checks.
 */

/** What differs between servers. */
export interface NatsPlace {
  /** As written in the file: in quotes, or a variable. */
  readonly name: string;
  /** host:port for clients, for monitoring, and for the other servers. */
  readonly listen: string;
  readonly monitor: string;
  readonly routeListen: string;
  /** host:port of each server's `routeListen`. */
  readonly routes: readonly string[];
  readonly storeDirectory: string;
  /** Further lines of these blocks. */
  readonly jetstream?: readonly string[];
  readonly cluster?: readonly string[];
}

/** `version`: that of nats-server, if it may be an old one. */
export function natsConfig(place: NatsPlace, version = ""): string {
  const { jetstream = [], cluster = [] } = place;
  const sync = [
    "# Without this, a power cut loses acknowledged writes. nats-server 2.9 refuses the line.",
    "sync_interval: always",
  ];
  const directory = `store_dir: ${quoted(place.storeDirectory)}`;
  const store = [directory, ...(isBeforeSync(version) ? [] : sync)];
  const routes = `routes: [${place.routes.map((route) => `"nats://${route}"`).join(", ")}]`;
  return `server_name: ${place.name}
listen: "${place.listen}"
http: "${place.monitor}"
max_payload: 8MB

${block("jetstream", [...store, ...jetstream])}
${block("cluster", ["name: cronosdb", `listen: "${place.routeListen}"`, routes, ...cluster])}`;
}

/** NATS reads backslashes, as in paths of Windows, as escapes. */
export function quoted(text: string): string {
  return `"${text.replaceAll(/["\\]/g, "\\$&")}"`;
}

function isBeforeSync(version: string): boolean {
  return /^(?:1\.|2\.\d\.)/.test(version);
}

function block(name: string, lines: readonly string[]): string {
  return `${name} {\n${lines.map((line) => `  ${line}\n`).join("")}}\n`;
}
