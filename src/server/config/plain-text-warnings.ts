/** Warns about settings that allow plaintext connections where TLS would be expected. */
import type { SettingValues } from "./declaration.ts";
import { formatListenAddress, isLoopback } from "./listen-address.ts";

/**
 * The listeners that accept both TLS and plaintext. Given a certificate, the rest accept only TLS.
 */
const optionalTlsListeners = ["grpc-addr", "http-addr"] as const;
const all = [...optionalTlsListeners, "resp-addr", "admin-addr", "mongo-addr"] as const;

/** Returns at most one warning, which lists all affected addresses. */
export function plainTextWarnings(values: SettingValues): readonly string[] {
  const { "tls-cert": cert, "tls-ca": ca, "tls-only": isOnly } = values;
  if (cert === "off") {
    const addresses = addressesOf(values, all, (host) => !isLoopback(host));
    if (addresses === "" || !hasPasswords(values)) return [];
    return [`Passwords are sent in plain text to ${addresses}: set --tls-cert and --tls-key`];
  }
  if (ca === "off" || isOnly) return [];
  // Include loopback addresses, because a proxy or tunnel may expose them.
  const addresses = addressesOf(values, optionalTlsListeners, () => true);
  if (addresses === "") return [];
  return [`Plain-text clients of ${addresses} bypass the --tls-ca check: add --tls-only`];
}

/** Returns whether remote clients send passwords. Without --insecure, they always need one. */
function hasPasswords({ "auth-enabled": needsUsers, insecure, requirepass }: SettingValues) {
  return requirepass !== "" || needsUsers || !insecure;
}

function addressesOf(
  values: SettingValues,
  names: readonly (typeof all)[number][],
  isMeant: (host: string) => boolean,
): string {
  const addresses = names.flatMap((name) => {
    const address = values[name];
    const isListed = address !== "off" && isMeant(address.host);
    return !isListed ? [] : [`--${name} ${formatListenAddress(address)}`];
  });
  return addresses.join(", ");
}
