/**
 * Restricts a user's permissions to reading, for web pages with read-only access. Any command that
 * is not known to be read-only is denied, so a new command is never exposed by accident.
 */
import type { AccessRequest, AccessDenial } from "./access-request.ts";
import { UserPermissions } from "./access.ts";
import type { Account } from "./user-store.ts";

export const readOnlyHint = "this page may only read";

/** Commands outside @read that modify nothing except possibly their own connection's state. */
const readOnlyCommands = new RegExp(
  `^(?:${[
    "ping|echo|select|time|role|wait|asking|info|lastsave|multi|exec",
    "event.subscribe|command(?:\\|.*)?|pubsub\\|.*|.*\\|help",
    "acl\\|(?:whoami|users|list|getuser|cat|log|genpass|dryrun)",
    "client\\|(?:id|info|list|getname|getredir|trackinginfo)",
    "cluster\\|(?:keyslot|slots|shards|nodes|myid|links|info|(?:count|get)keysinslot)",
    "config\\|get|slowlog\\|(?:get|len)|latency\\|(?:latest|history|graph|doctor|histogram)",
    "memory\\|(?:doctor|stats)|(?:kr|volume).admin\\|(?:describe|list|find|replication).*",
  ].join("|")})$`,
);

export class ReadOnlyPermissions extends UserPermissions {
  override readonly isUnrestricted = false;

  override denial(request: AccessRequest): AccessDenial | undefined {
    const { command, categories, writes } = request;
    const isReading = categories.includes("read") || readOnlyCommands.test(command);
    if (isReading && !writes) return super.denial(request);
    return { reason: "command", object: command, hint: readOnlyHint };
  }
}

/** Caches one read-only account per user, because cursors belong to an Account object. */
const readers = new WeakMap<Account, Account>();

/** Returns a read-only view of the account, which reflects later changes to the user's rules. */
export function readOnlyAccount(account: Account): Account {
  const known = readers.get(account);
  if (known !== undefined) return known;
  let access = new ReadOnlyPermissions(account.access.state);
  const reader: Account = {
    name: account.name,
    get access() {
      if (access.state !== account.access.state)
        access = new ReadOnlyPermissions(account.access.state);
      return access;
    },
    refused: (denial) => account.refused(denial),
  };
  readers.set(account, reader);
  return reader;
}
