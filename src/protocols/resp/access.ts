/**
 * Checks whether a client may run a command. This file describes the keys, channels and namespaces
 * that the command uses, and engine/auth decides. The error messages are the same as in Redis.
 */
import { keyFromBytes } from "../../base/key.ts";
import type { UserPermissions } from "../../engine/auth/access.ts";
import type { AccessRequest, AccessDenial } from "../../engine/auth/access-request.ts";
import { permissionsImplyingConsume } from "../../engine/operations/event-operations.ts";
import { beginExclusiveAccessRequest } from "../../engine/auth/exclusive-request.ts";
import { keyAccessMapper } from "../../engine/auth/key-use.ts";
import type { CommandAccessTraits, RequestedKeyAccess } from "../../engine/auth/key-use.ts";
import {
  functionLibraryAccessRequest,
  scriptFlushAccessRequest,
} from "../../engine/auth/library-request.ts";
import { namespaceCommandPermissions } from "../../engine/auth/namespace-access.ts";
import type { ListDescendantNamespaces } from "../../engine/auth/namespace-access.ts";
import type { Account } from "../../engine/auth/user-store.ts";
import type { EncodedEventsApi } from "../../engine/events/encoded-events.ts";
import { firstDescendants } from "../../engine/keys/tree-check.ts";
import type { TreeGuard } from "../../engine/keys/tree-check.ts";
import { firstDenial } from "../../engine/operations/authorize.ts";
import type { Session } from "../../engine/sessions/session.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import { aclRuleCategoriesOf } from "./categories.ts";
import { formatClientInfo } from "./client-line.ts";
import type { CommandGroup, CommandSpec, RespClient } from "./command.ts";
import { commandKeys } from "./command-keys.ts";
import { isKeyword } from "./commands/arguments.ts";
import { permissionsByCommand } from "./event-request.ts";
import { ARGUMENTS_AT_ONCE_MAX } from "./parser.ts";
import { redisAclCategoriesByCommand } from "../../engine/operations/redis-categories.ts";
import { ReplyError, TransactionAbortError } from "./reply-error.ts";
import { resolveSubcommand } from "./subcommands.ts";

/** The command groups that do not use the session's namespace. */
const withoutNamespace: ReadonlySet<CommandGroup> = new Set([
  "connection",
  "server",
  "pubsub",
  "session",
  "cluster",
  "transactions",
  "namespace",
]);

/** The exceptions to `withoutNamespace`: these commands do use the session's namespace. */
const inNamespace: ReadonlySet<string> = new Set([
  "dbsize",
  "flushdb",
  "swapdb",
  "memory|usage",
  "cluster|countkeysinslot",
  "cluster|getkeysinslot",
  "watch",
]);

interface CheckedKeys {
  readonly access: UserPermissions;
  readonly spec: CommandSpec;
  /** The few keys that decide for these permissions. */
  readonly uses: readonly RequestedKeyAccess[];
}

/** The results of checkManyKeysInSlices(), by the arguments of their commands. */
const checkedKeys = new WeakMap<readonly Buffer[], CheckedKeys>();

/**
 * Returns a promise if the command has too many keys to check in one step. It decides nothing, but
 * later checks of the command are short, unless the user's permissions have changed meanwhile.
 */
export function checkManyKeysInSlices(
  { account: { access }, session }: RespClient,
  { spec, args }: Pick<CommandToAuthorize, "spec" | "args">,
): Promise<void> | undefined {
  if (args.length <= ARGUMENTS_AT_ONCE_MAX || access.isUnrestricted) return undefined;
  const steps = access.decidingUses(keyUsesOf(spec, args));
  return runInSlices(steps, session.sliceClock, session.transaction).then((uses) => {
    checkedKeys.set(args, { access, spec, uses });
  });
}

/** Throws NOPERM if the client's user may not run the command. */
export function checkCommandAccess(
  client: RespClient,
  spec: CommandSpec,
  args: readonly Buffer[],
): void {
  const denial = findClientCommandDenial(client, spec, args);
  if (denial !== undefined) denyAccess(client, denial);
}

/** Checks the running command again, because the user's permissions may have changed meanwhile. */
export function checkAccessAfterWait(client: RespClient, args: readonly Buffer[]): void {
  if (client.lastCommand !== undefined) checkCommandAccess(client, client.lastCommand, args);
}

/** Throws NOPERM if a request is denied. Handlers call this for arguments that only they parse. */
export function checkPermissions(client: RespClient, requests: readonly AccessRequest[]): void {
  const denial = firstDenial(client.account, requests);
  if (denial !== undefined) denyAccess(client, denial);
}

/** Works like checkCommandAccess() for a command of a running EXEC. */
export function checkAccessInExec(
  client: RespClient,
  spec: CommandSpec,
  args: readonly Buffer[],
): void {
  const denial = findClientCommandDenial(client, spec, args);
  if (denial !== undefined) denyAccess(client, denial, "multi");
}

/**
 * Logs the denial and throws NOPERM. If the permissions have changed while a script or an EXEC was
 * running, which cannot happen in Redis, the error fails it as a whole.
 */
export function denyAccess(
  client: RespClient,
  denial: AccessDenial,
  context?: "lua" | "multi",
): never {
  const { account, server, queue, session } = client;
  server.accessLog.add({
    reason: denial.reason,
    object: denial.object,
    context: context ?? (queue === undefined && !session.isAtomic ? "toplevel" : "multi"),
    user: account.name,
    client: formatClientInfo(client, server.clients.hasExclusiveTransaction),
    at: server.clock.now(),
  });
  const text = `NOPERM ${denialMessage(denial)}`;
  const isRevoked = context !== undefined && account.access !== client.accessAtStart;
  throw isRevoked ? new TransactionAbortError(text) : new ReplyError(text);
}

/** Returns why the client's user may not run the command, or undefined if it is allowed. */
export function findClientCommandDenial(
  client: RespClient,
  spec: CommandSpec,
  args: readonly Buffer[],
): AccessDenial | undefined {
  const { account, session, server } = client;
  if (account.access.isUnrestricted || spec.flags.includes("no-auth")) return undefined;
  const checked = args.length > ARGUMENTS_AT_ONCE_MAX ? checkedKeys.get(args) : undefined;
  const uses =
    checked?.access === account.access && checked.spec === spec ? checked.uses : undefined;
  const attempt = { spec, args, session, events: server.engine.encoded, uses };
  if (spec.group !== "namespace" || client.queue !== undefined || session.context.isAtomic)
    return findAccountCommandDenial(account, attempt);
  // The handler checks the rest of a large tree in slices, with namespaceTreeGuard().
  const namesBelow = (path: string) => firstDescendants(session.namespacesBelow(path));
  return findAccountCommandDenial(account, withDescendants(attempt, namesBelow));
}

/** Returns the check that NAMESPACE MOVE, REMOVE and PURGE run in each of their operations. */
export function namespaceTreeGuard(
  client: RespClient,
  spec: CommandSpec,
  args: readonly Buffer[],
): TreeGuard {
  const { account, session, server } = client;
  const attempt = { spec, args, session, events: server.engine.encoded };
  return {
    permissions: () => account.access,
    check(namesBelow) {
      const denial = findAccountCommandDenial(account, withDescendants(attempt, namesBelow));
      if (denial !== undefined) denyAccess(client, denial);
    },
  };
}

/** Works like findAccountCommandDenial() for NAMESPACE, and checks a large tree in time slices. */
export async function findTreeDenial(
  { session }: RespClient,
  account: Account,
  attempt: CommandToAuthorize,
): Promise<AccessDenial | undefined> {
  let denial: AccessDenial | undefined;
  const guard: TreeGuard = {
    permissions: () => account.access,
    check(namesBelow) {
      denial = findAccountCommandDenial(account, withDescendants(attempt, namesBelow));
      if (denial !== undefined) throw new ReplyError("NOPERM");
    },
  };
  const path = String(attempt.args[1] ?? "");
  const checked = session.namespaces.checkTree(path, guard, session.context.transaction);
  await checked.catch((error: unknown) => {
    if (denial === undefined) throw error;
  });
  return denial;
}

function withDescendants(
  attempt: CommandToAuthorize,
  namespacesBelow: ListDescendantNamespaces,
): CommandToAuthorize {
  return { ...attempt, session: { namespaceName: attempt.session.namespaceName, namespacesBelow } };
}

/** Returns the error message of redis-server 7, followed by a hint about what is allowed. */
function denialMessage({ reason, object, hint }: AccessDenial): string {
  const start = "this user has no permissions to";
  const more = hint === undefined ? "" : `: ${Buffer.from(hint, "latin1").toString("utf8")}`;
  if (reason === "command") return `${start} run the '${object}' command${more}`;
  if (reason === "namespace") {
    return `${start} access ${object === "*" ? "all namespaces" : "the namespace"}${more}`;
  }
  return `${start} access one of the ${reason}s used as arguments${more}`;
}

/** A command to authorize, with its arguments and the session in which it would run. */
export interface CommandToAuthorize {
  readonly spec: CommandSpec;
  readonly args: readonly Buffer[];
  readonly session: Pick<Session, "namespaceName" | "namespacesBelow">;
  readonly events: Pick<EncodedEventsApi, "topicOfDelivery">;
  /** If set, these keys are checked instead of all those in the arguments. */
  readonly uses?: readonly RequestedKeyAccess[] | undefined;
}

/** Returns why the account may not run the command, or undefined if it is allowed. */
export function findAccountCommandDenial(
  account: Account,
  attempt: CommandToAuthorize,
): AccessDenial | undefined {
  const { spec, args, session, events } = attempt;
  const topicOfDelivery = (id: string) => events.topicOfDelivery?.(id);
  const scope = { namespace: session.namespaceName, topicOfDelivery };
  const needs = permissionsByCommand.get(spec.name.toLowerCase())?.(args, scope) ?? [
    requestFor(attempt),
  ];
  return firstDenial(account, [...needs, ...additionalPermissions(attempt)]);
}

/** Returns the additional permissions for command variants that affect all users. */
function additionalPermissions({ spec, args }: CommandToAuthorize): readonly AccessRequest[] {
  if (spec.name === "BEGIN" && args.length > 0) return [beginExclusiveAccessRequest];
  if (spec.name === "script" && args[0]?.toString().toLowerCase() === "flush")
    return [scriptFlushAccessRequest];
  const changesLibraries = spec.name === "function" && spec.writes?.(args) === true;
  return changesLibraries ? [functionLibraryAccessRequest(resolveSubcommand(spec, args).name)] : [];
}

/**
 * Whether ACL rules may restrict the command by its first argument. Only Redis commands allow this.
 */
export function supportsFirstArgumentAclRules({ name, subcommands }: CommandSpec): boolean {
  return subcommands === undefined && redisAclCategoriesByCommand.has(name);
}

function requestFor(attempt: CommandToAuthorize): AccessRequest {
  const { spec, args } = attempt;
  const isPubSub = spec.group === "pubsub";
  const name = spec.name.toLowerCase();
  const requestedSpec = resolveSubcommand(spec, args);
  const writes = requestedSpec.flags.includes("write");
  const command = requestedSpec.name.toLowerCase();
  return {
    command,
    categories: aclRuleCategoriesOf(requestedSpec),
    firstArgument: supportsFirstArgumentAclRules(spec) ? args[0]?.toString("latin1") : undefined,
    keys: [],
    uses: attempt.uses ?? [...keyUsesOf(spec, args)],
    ranges: spec.findRange === undefined ? [] : [spec.findRange(args)],
    reads: !writes,
    writes,
    channels: isPubSub ? channelsOf(name, args) : [],
    arePatterns: name === "psubscribe",
    ...namespacesOf(requestedSpec, attempt),
    ...(command === "event.unsubscribe" ? permissionsImplyingConsume : {}),
  };
}

function* keyUsesOf(spec: CommandSpec, args: readonly Buffer[]): Generator<RequestedKeyAccess> {
  if (spec.group === "pubsub" || spec.group === "event") return;
  const requested = resolveSubcommand(spec, args);
  const keys = commandKeys(requested, args);
  const traits = {
    name: requested.name.toLowerCase(),
    writes: requested.flags.includes("write"),
    ...parseOptionsAffectingKeyAccess(spec.name.toLowerCase(), args),
  };
  const accessOf = keyAccessMapper(traits, keys.length);
  for (let at = 0; at < keys.length; at++) yield accessOf(keyFromBytes(keys[at] as Buffer), at);
}

/** Finds the options of SET and BITFIELD that decide whether the key is read or written. */
export function parseOptionsAffectingKeyAccess(
  name: string,
  args: readonly Buffer[],
): Pick<CommandAccessTraits, "getsOld" | "getsOnly"> {
  if (name === "set") return { getsOld: args.slice(2).some((arg) => isKeyword(arg, "GET")) };
  if (name !== "bitfield") return {};
  const writes = args.slice(1).some((arg) => isKeyword(arg, "SET") || isKeyword(arg, "INCRBY"));
  return { getsOnly: !writes };
}

function channelsOf(name: string, args: readonly Buffer[]): readonly string[] {
  if (name === "publish" || name === "spublish") return args.slice(0, 1).map(keyFromBytes);
  return /^[ps]?subscribe$/.test(name) ? args.map(keyFromBytes) : [];
}

function namespacesOf(
  { group, name }: CommandSpec,
  { spec, args, session }: CommandToAuthorize,
): Pick<AccessRequest, "namespaces" | "below" | "listed" | "rules" | "inOne"> {
  if (group === "namespace") {
    const [word = "", ...paths] = args.map(String);
    return namespaceCommandPermissions(word.toLowerCase(), paths, (path) =>
      session.namespacesBelow(path),
    );
  }
  if (name === "flushall") return { namespaces: [], inOne: "FLUSHDB" };
  const isHelp = spec.subcommands !== undefined && args[0]?.toString().toLowerCase() === "help";
  const isOnCode = spec.name === "script" || spec.name === "function";
  const isAnywhere = isOnCode || (withoutNamespace.has(group) && !inNamespace.has(name));
  if (isAnywhere || isHelp || name === "wait") return { namespaces: [] };
  return { namespaces: [keyFromBytes(Buffer.from(session.namespaceName))] };
}
