/** Turns the `listen` option of open() into the configuration of a server. */
import { invalidFieldError, invalidArgumentError } from "../../base/invalid-argument.ts";
import { nonEmptyTextShape } from "../../engine/common/shape.ts";
import type { ListenOptions } from "../../engine/open/listen-options.ts";
import { isLoopback, listenerNames, parseListenAddress } from "./listen-address.ts";
import { readSettings } from "./read-settings.ts";
import { buildServerConfig } from "./server-config.ts";
import type { ServerConfig } from "./server-config.ts";

export const embeddedListenerNames = ["http", "grpc", "resp", "mongo"] as const;

/**
 * Builds the configuration from the defaults of `serve`. The application's environment is ignored.
 */
export function configFromListenOptions(listen: ListenOptions): ServerConfig {
  if (listen.password !== undefined && !nonEmptyTextShape.accepts(listen.password)) {
    throw invalidFieldError(
      "open() options.listen.password",
      undefined,
      nonEmptyTextShape.expected,
    );
  }
  const flags: Record<string, unknown> = {
    requirepass: listen.password,
    insecure: listen.insecure,
  };
  for (const name of listenerNames) flags[`${name}-addr`] = "off";
  for (const name of embeddedListenerNames) {
    const address = listen[name];
    if (address === undefined) continue;
    checkAddress(`open() options.listen.${name}`, address, listen);
    flags[`${name}-addr`] = address;
  }
  return buildServerConfig(readSettings({ flags, environment: {} }).values);
}

function checkAddress(field: string, text: string, { password, insecure }: ListenOptions): void {
  const address = parseListenAddress(text);
  if (typeof address !== "object") {
    throw invalidArgumentError(field, text, '"host:port", or ":port" for loopback');
  }
  if (isLoopback(address.host) || password !== undefined || insecure === true) return;
  const expected = "a loopback address, unless listen.password or listen.insecure is set";
  throw invalidArgumentError(field, text, expected);
}

/** Replaces the server's setting names in a message with the option names of open(). */
export function replaceFlagsWithOptionNames(message: string): string {
  return message
    .replaceAll(/--(\w+)-addr\b/g, "listen.$1")
    .replaceAll("--insecure", "listen.insecure")
    .replaceAll("CRONOS_REQUIREPASS", "listen.password");
}
