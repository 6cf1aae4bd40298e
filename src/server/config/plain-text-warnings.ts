/** Settings that leave plain text on a network where TLS is expected to be. */
import type { SettingValues } from "./declaration.ts";
import { formatListenAddress, isLoopback } from "./listen-address.ts";

/** The others accept only TLS once there is a certificate. */
const takeBoth = ["grpc-addr", "http-addr"] as const;
const all = [...takeBoth, "resp-addr", "admin-addr", "mongo-addr"] as const;

/** At most one line, for all addresses that it concerns. */
export function plainTextWarnings(values: SettingValues): readonly string[] {
  const { "tls-cert": cert, "tls-ca": ca, "tls-only": isOnly } = values;
  if (cert === "off") {
    const addresses = addressesOf(values, all, (host) => !isLoopback(host));
    if (addresses === "" || !hasPasswords(values)) return [];
    return [`Passwords are sent in plain text to ${addresses}: set --tls-cert and --tls-key`];
  }
  if (ca === "off" || isOnly) return [];
  // Also on loopback: a proxy or a tunnel may listen for others there.
  const addresses = addressesOf(values, takeBoth, () => true);
  if (addresses === "") return [];
  return [`Plain-text clients of ${addresses} bypass the --tls-ca check: add --tls-only`];
}

/** Without --insecure other machines can only reach listeners that need a password. */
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
