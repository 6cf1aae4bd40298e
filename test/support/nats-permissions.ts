/** The NATS permissions that docs/operations/security.md lists. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../src/base/assert.ts";
import { projectRoot } from "../../tools/source-tree.ts";

export function documentedPermissions(): string {
  const page = readFileSync(join(projectRoot, "docs/operations/security.md"), "utf8");
  return must(/^permissions \{[^`]*^\}/m.exec(page)?.[0], "security.md lists permissions");
}

/** Returns a server configuration with these users and permissions. Passwords are "secret". */
export function natsUsersConfig(permissions: Readonly<Record<string, string>>): string {
  const users = Object.entries(permissions).map(([user, text]) => {
    return `{ user: "${user}", password: "secret"\n${text}\n}`;
  });
  return `authorization { users: [\n${users.join("\n")}\n] }\n`;
}

/** Permissions that allow everything except querying the account's limits. */
export const withoutAccountInfo = 'permissions { publish: { deny: "$JS.API.INFO" } }';

/** Returns a server configuration with one limited account. The credentials are "u:p". */
export function natsAccountConfig(limits: string, permissions = ""): string {
  const users = `users: [{ user: u, password: p\n${permissions}\n}]`;
  return `accounts { limited: { jetstream: { ${limits} }, ${users} } }`;
}
