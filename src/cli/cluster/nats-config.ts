/**
 * Generates the NATS server configuration that `cluster try` and the tests use. nats-config.test.ts
 * checks that deploy/nats.conf and docs/operations/cluster.md contain the same configuration.
 */

/** The settings that differ between NATS servers. */
export interface NatsServerSettings {
  /** The server name in configuration syntax: a quoted string or a variable. */
  readonly name: string;
  /**
   * The host:port for clients. `monitor` is for monitoring, and `routeListen` for the other
   * servers.
   */
  readonly listen: string;
  readonly monitor: string;
  readonly routeListen: string;
  /** host:port of each server's `routeListen`. */
  readonly routes: readonly string[];
  readonly storeDirectory: string;
  /** Extra lines for the `jetstream` and `cluster` blocks. */
  readonly jetstream?: readonly string[];
  readonly cluster?: readonly string[];
}

/**
 * Returns the configuration file. Pass the nats-server `version` to omit settings that old versions
 * reject.
 */
export function buildNatsConfig(settings: NatsServerSettings, version = ""): string {
  const { jetstream = [], cluster = [] } = settings;
  const sync = [
    "# Without this, a power cut loses acknowledged writes. nats-server 2.9 refuses the line.",
    "sync_interval: always",
  ];
  const directory = `store_dir: ${quoteNatsString(settings.storeDirectory)}`;
  const store = [directory, ...(lacksSyncOption(version) ? [] : sync)];
  const routes = `routes: [${settings.routes.map((route) => `"nats://${route}"`).join(", ")}]`;
  return `server_name: ${settings.name}
listen: "${settings.listen}"
http: "${settings.monitor}"
max_payload: 8MB

${block("jetstream", [...store, ...jetstream])}
${block("cluster", ["name: cronosdb", `listen: "${settings.routeListen}"`, routes, ...cluster])}`;
}

/**
 * Quotes a string for the configuration file. Backslashes, as in Windows paths, must be escaped.
 */
export function quoteNatsString(text: string): string {
  return `"${text.replaceAll(/["\\]/g, "\\$&")}"`;
}

function lacksSyncOption(version: string): boolean {
  return /^(?:1\.|2\.\d\.)/.test(version);
}

function block(name: string, lines: readonly string[]): string {
  return `${name} {\n${lines.map((line) => `  ${line}\n`).join("")}}\n`;
}
