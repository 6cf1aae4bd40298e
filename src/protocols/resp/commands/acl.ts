/**
 * Implements ACL, which manages users and their permissions. The rules are evaluated in
 * engine/auth/access.ts.
 */
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import { keyFromBytes, keyToBytes } from "../../../base/key.ts";
import { mapInSteps } from "../../../base/steps.ts";
import { isNoOpRule } from "../../../engine/auth/unimplemented-commands.ts";
import type { AccessDenial } from "../../../engine/auth/access-request.ts";
import { beginExclusiveAccessRequest } from "../../../engine/auth/exclusive-request.ts";
import { eventOperationsByAclName } from "../../../engine/operations/event-operations.ts";
import { firstDenial } from "../../../engine/operations/authorize.ts";
import type { AclRules } from "../../../engine/auth/rule-set.ts";
import {
  formatUserAsAclRules,
  describeRoles,
  describeKeyRule,
} from "../../../engine/auth/rules.ts";
import type { AclCommandCatalog } from "../../../engine/auth/rules.ts";
import type { Account } from "../../../engine/auth/user-store.ts";
import { topicAccessRequests } from "../../../engine/operations/guarded-events.ts";
import {
  findAccountCommandDenial,
  findTreeDenial,
  supportsFirstArgumentAclRules,
} from "../access.ts";
import {
  allAclCategories,
  aclCategoriesOf,
  isAclRuleCategory,
  aclRuleCategoriesOf,
  commandsAndSubcommands,
} from "../categories.ts";
import { formatMinimalClientInfo } from "../client-line.ts";
import type { CommandLookup, RespClient } from "../command.ts";
import { arityError, notAnIntegerError, ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { computeInSlices } from "../sliced-commands.ts";
import {
  buildSubcommandSpec,
  checkSubcommand,
  findSubcommand,
  tooManyArgumentsError,
  defineSubcommands,
} from "../subcommands.ts";
import type { SubcommandDefinitions } from "../subcommands.ts";
import {
  argumentAt,
  defineCommands,
  parseIntegerAt,
  isKeyword,
  keyArgumentAt,
} from "./arguments.ts";

const PASSWORD_BITS = 256;
const PASSWORD_BITS_MAX = 4096;
const LOG_ENTRIES = 10;

const subcommands: SubcommandDefinitions = {
  whoami: {
    route: "here",
    arity: 2,
    summary: "Returns the user of the connection",
    run: ({ account }, _args, reply) => reply.binary(account.name),
  },
  users: {
    arity: 2,
    summary: "Lists the names of the users",
    run: ({ server }, _args, reply) => {
      reply.binaries(server.engine.users.all.map(({ name }) => name));
    },
  },
  list: {
    arity: 2,
    summary: "Lists the users with their rules",
    run: (client, _args, reply) => {
      const users = client.server.engine.users.all.map(({ name, access }) => ({ name, access }));
      const lines = mapInSteps(users, ({ name, access }) => {
        return `user ${name} ${formatUserAsAclRules(access.state)}`;
      });
      return andThen(computeInSlices(client, lines), (all) => reply.binaries(all));
    },
  },
  getuser: { arity: 3, summary: "Returns the rules of a user", run: getUser },
  setuser: {
    arity: -3,
    summary: "Applies rules to a user, and creates it if it does not exist",
    run: async ({ server, account }, [name, ...rules], reply) => {
      const { users } = server.engine;
      const names = ruleNames(server.allCommands);
      await users.change(keyFromBytes(name as Buffer), rules.map(keyFromBytes), names);
      const shown = rules.map((rule) => String(rule).replace(/^([<>#!])[^]*/, "$1…"));
      const detail = [String(name), ...shown].join(" ");
      await users.changes.record(account, { operation: "set the user", detail });
      reply.ok();
    },
  },
  deluser: {
    arity: -3,
    summary: "Deletes users and ends their connections",
    run: async (
      {
        server: {
          engine: { users },
        },
        account,
      },
      args,
      reply,
    ) => {
      const count = await users.delete(args.map(keyFromBytes));
      const entry = { operation: "deleted the user", detail: args.join(" ") };
      if (count > 0) await users.changes.record(account, entry);
      reply.integer(count);
    },
  },
  cat: { route: "here", arity: -2, summary: "Lists categories, or the commands of one", run: cat },
  log: { arity: -2, summary: "Returns the log of denied requests", run: log },
  genpass: { route: "here", arity: -2, summary: "Generates a password", run: genPass },
  dryrun: { arity: -4, summary: "Checks if a user may run a command", run: dryRun },
  save: {
    arity: 2,
    summary: "A no-op: every change of a user is already on disk",
    run: (_client, _args, reply) => reply.ok(),
  },
  load: {
    arity: 2,
    summary: "Always an error: there is no file to read",
    run: () => {
      throw new ReplyError(
        "ERR This Redis instance is not configured to use an ACL file. Use ACL SETUSER: users " +
          "are stored in the database",
      );
    },
  },
};

export const aclCommands = defineCommands(
  { group: "server" },
  {
    acl: {
      route: "meta",
      flags: ["admin", "noscript", "loading", "stale"],
      since: "6.0.0",
      summary: "Lists and changes users and their permissions",
      ...defineSubcommands("acl", subcommands),
    },
  },
);

/**
 * Returns the names that ACL rules may use. These include operations that have no RESP command, and
 * Redis commands that CronosDB does not implement.
 */
function ruleNames(table: CommandLookup): AclCommandCatalog {
  return {
    isCommand: (name) => isNoOpRule(`+${name}`) || categoriesNamed(name, table).length > 0,
    resolveAlias: (name) => table.find(Buffer.from(name, "latin1"))?.name.toLowerCase(),
    isCategory: (name) => isAclRuleCategory(name, table),
    takesFirstArgument: (name) => {
      const spec = table.find(Buffer.from(name, "latin1"));
      return spec !== undefined && supportsFirstArgumentAclRules(spec);
    },
    isWithin: (name, category) => {
      // A rule for @observe never makes a rule for a single command redundant, because only the
      // latter grants access to payloads.
      if (category === "observe") return false;
      const all = categoriesNamed(name, table);
      return all.length > 0 && all.every((each) => each.includes(category));
    },
  };
}

/**
 * Returns the categories of each command or subcommand that a rule for `name` covers. The list is
 * empty if the name is unknown.
 */
function categoriesNamed(name: string, table: CommandLookup): readonly (readonly string[])[] {
  if (name === beginExclusiveAccessRequest.command) return [beginExclusiveAccessRequest.categories];
  const operation = eventOperationsByAclName.get(name);
  if (operation !== undefined) return [operation.rule.categories];
  const [command = "", subcommand, more] = name.split("|");
  const spec = table.find(Buffer.from(command, "latin1"));
  if (spec === undefined || more !== undefined) return [];
  if (subcommand === undefined)
    return commandsAndSubcommands({ all: [spec] }).map(aclRuleCategoriesOf);
  const shape = findSubcommand(spec, Buffer.from(subcommand));
  return shape === undefined ? [] : [aclRuleCategoriesOf(buildSubcommandSpec(spec, shape))];
}

function getUser({ server }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const account = server.engine.users.find(keyArgumentAt(args, 0));
  if (account === undefined) {
    reply.null();
    return;
  }
  const { state } = account.access;
  reply.value({
    flags: [state.isOn ? "on" : "off", ...(state.noPassword ? ["nopass"] : [])],
    passwords: state.passwords,
    ...ruleTexts(state),
    namespaces: keyToBytes(state.namespaces.map((pattern) => `ns:${pattern}`).join(" ")),
    home: keyToBytes(state.home === undefined ? "" : `home:${state.home}`),
    selectors: (state.selectors ?? []).map(ruleTexts),
    ...(state.roles && { roles: keyToBytes(describeRoles(state).join(" ")) }),
  });
}

function ruleTexts({ commands, keys, channels }: AclRules): Record<keyof AclRules, Uint8Array> {
  return {
    commands: keyToBytes(commands.join(" ")),
    keys: keyToBytes(keys.map(describeKeyRule).join(" ")),
    channels: keyToBytes(channels.map((pattern) => `&${pattern}`).join(" ")),
  };
}

function cat({ server }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  if (args.length > 1) throw tooManyArgumentsError("acl", "cat");
  const [name] = args;
  if (name === undefined) {
    reply.value([...allAclCategories(server.allCommands)].toSorted());
    return;
  }
  const category = String(name).toLowerCase();
  if (!allAclCategories(server.allCommands).has(category)) {
    throw new ReplyError(`ERR Unknown category '${String(name)}'`);
  }
  const all = commandsAndSubcommands(server.allCommands);
  const specs = all.filter((spec) => aclCategoriesOf(spec).includes(category));
  const operations = [...eventOperationsByAclName.keys()].filter((each) => {
    return eventOperationsByAclName.get(each)?.rule.categories.includes(category);
  });
  reply.value([...specs.map((spec) => spec.name.toLowerCase()), ...operations]);
}

function log({ server }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const [argument] = args;
  if (args.length > 1) throw tooManyArgumentsError("acl", "log");
  if (isKeyword(argument, "RESET")) {
    server.accessLog.clear();
    reply.ok();
    return;
  }
  const count = argument === undefined ? LOG_ENTRIES : parseIntegerAt(args, 0);
  const entries = server.accessLog.entries.slice(0, Math.max(0, count));
  reply.array(entries.length);
  for (const { entry, count: times } of entries) {
    reply.map(7);
    reply.text("count");
    reply.integer(times);
    const { reason, context, object, user, client } = entry;
    const info = client.startsWith("id=") ? client : formatMinimalClientInfo(client, user);
    const fields = { reason, context, object, username: user, "client-info": info };
    for (const text of Object.entries(fields).flat()) reply.binary(text);
    reply.text("age-seconds");
    reply.double((server.clock.now() - entry.at) / 1000);
  }
}

function genPass({ server }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  if (args.length > 1) throw tooManyArgumentsError("acl", "genpass");
  const bits = args.length === 0 ? PASSWORD_BITS : parseIntegerAt(args, 0);
  if (!Number.isSafeInteger(bits)) throw notAnIntegerError();
  if (bits <= 0 || bits > PASSWORD_BITS_MAX) {
    throw new ReplyError(
      "ERR ACL GENPASS argument must be the number of bits for the output password, a positive " +
        `number up to ${PASSWORD_BITS_MAX}`,
    );
  }
  reply.text(server.engine.users.makePassword(Math.ceil(bits / 4)));
}

function dryRun(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  const name = keyArgumentAt(args, 0);
  const account = client.server.engine.users.find(name);
  if (account === undefined) throw new ReplyError(`ERR User '${name}' not found`);
  return andThen(dryDenial(client, account, args.slice(1)), (denial) => {
    if (denial === undefined) reply.ok();
    else reply.binary(dryRefusal(denial));
  });
}

/** Returns why the account would be denied a command, or an operation that has no RESP command. */
function dryDenial(
  client: RespClient,
  account: Account,
  words: readonly Buffer[],
): AccessDenial | undefined | Promise<AccessDenial | undefined> {
  const { server, session } = client;
  const name = keyArgumentAt(words, 0);
  const args = words.slice(1);
  const operation = eventOperationsByAclName.get(name.toLowerCase());
  if (operation !== undefined) {
    const namespace = session.namespaceName;
    return firstDenial(account, topicAccessRequests(operation, namespace, args.map(keyFromBytes)));
  }
  const spec = server.table.find(argumentAt(words, 0));
  if (spec === undefined) throw new ReplyError(`ERR Command '${name}' not found`);
  const { arity } = spec;
  if (arity >= 0 ? words.length !== arity : words.length < -arity) throw arityError(spec.name);
  checkSubcommand(spec, args);
  if (spec.flags.includes("no-auth")) return undefined;
  const attempt = { spec, args, session, events: server.engine.encoded };
  return spec.group === "namespace" && !session.context.isAtomic
    ? findTreeDenial(client, account, attempt)
    : findAccountCommandDenial(account, attempt);
}

function dryRefusal({ reason, object }: AccessDenial): string {
  const what =
    reason === "command" ? `run the '${object}' command` : `access the '${object}' ${reason}`;
  return `This user has no permissions to ${what}`;
}
