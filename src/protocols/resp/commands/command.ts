/** Implements COMMAND, which describes the commands in the dispatch table. */
import { globMatches } from "../../../base/glob.ts";
import { forEachInSteps, mapInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { parseOptionsAffectingKeyAccess } from "../access.ts";
import { expandCommandAlias } from "../command-table.ts";
import { isForbiddenInMulti } from "../in-transaction.ts";
import { aclCategoriesOf, commandsAndSubcommands } from "../categories.ts";
import { commandKeys } from "../command-keys.ts";
import type {
  CommandHandler,
  CommandSpec,
  KeyPositions,
  KeySearchSpec,
  RespClient,
  RespServer,
} from "../command.ts";
import { accessFlagsPerKey } from "../key-flags.ts";
import { ReplyError, syntaxError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { arrayReply, replyToArguments } from "../sliced-commands.ts";
import {
  buildSubcommandSpec,
  findSubcommand,
  helpSubcommand,
  defineSubcommands,
} from "../subcommands.ts";
import type { SubcommandDefinitions } from "../subcommands.ts";
import { argumentAt, defineCommands } from "./arguments.ts";

const subcommands: SubcommandDefinitions = {
  count: {
    arity: 2,
    summary: "Counts the commands",
    run: ({ server }, _args, reply) => reply.integer(server.table.size),
  },
  info: {
    arity: -2,
    summary: "Returns arity, flags and key positions of commands",
    run: (client, args, reply) => {
      const { server } = client;
      if (args.length === 0) return all(listedCommands(server), server.table.size, reply);
      const answer = arrayReply(args, (out, name) => {
        const spec = findByName(server, name);
        if (spec === undefined) out.null();
        else describe(spec, out);
      });
      return replyToArguments(client, reply, { args, answer });
    },
  },
  docs: { arity: -2, summary: "Returns the documentation of commands", run: docs },
  list: { arity: -2, summary: "Lists the names of commands", run: list },
  getkeys: { arity: -4, summary: "Finds the keys in a command", run: getKeys },
  getkeysandflags: {
    arity: -4,
    summary: "Finds the keys in a command, and what it does with each",
    run: getKeysAndFlags,
  },
};

const container = defineSubcommands("command", subcommands);

const command: CommandHandler = (client, args, reply) => {
  if (args.length > 0) return container.run(client, args, reply);
  return all(listedCommands(client.server), client.server.table.size, reply);
};

export const commandIntrospectionCommands = defineCommands(
  { group: "server" },
  {
    command: {
      runsOnFollower: true,
      arity: -1,
      flags: ["loading", "stale"],
      since: "2.8.13",
      summary: "Returns all commands",
      subcommands: container.subcommands,
      run: command,
    },
  },
);

function all(specs: Iterable<CommandSpec>, count: number, reply: ReplyWriter): void {
  reply.array(count);
  for (const spec of specs) describe(spec, reply);
}

/** The Redis spellings of the flags whose internal name differs. */
const wireFlags: Readonly<Record<string, string>> = {
  "no-auth": "no_auth",
  "skip-monitor": "skip_monitor",
};

function describe(spec: CommandSpec, reply: ReplyWriter): void {
  const { subcommands: words } = spec;
  // A command with subcommands reports key positions only on the subcommands.
  const keys = words === undefined ? spec.keys : undefined;
  const flags = spec.flags
    .filter((flag) => flag !== "when-subscribed")
    .map((flag) => wireFlags[flag] ?? flag);
  if (isForbiddenInMulti(spec.name)) flags.push("no_multi");
  reply.array(10);
  reply.text(spec.name.toLowerCase());
  reply.integer(spec.arity);
  replyFlags(reply, flags);
  reply.integer(keys?.first ?? 0);
  reply.integer(keys?.last ?? 0);
  reply.integer(keys?.step ?? 0);
  replyFlags(
    reply,
    aclCategoriesOf(spec).map((category) => `@${category}`),
  );
  reply.array(0); // There are no command tips.
  const specifications = keySpecifications(spec, keys);
  reply.array(specifications.length);
  for (const each of specifications) describeKeys(each, reply);
  const shapes = words === undefined ? [] : [...words, helpSubcommand];
  reply.array(shapes.length);
  for (const shape of shapes) describe(buildSubcommandSpec(spec, shape), reply);
}

function replyFlags(reply: ReplyWriter, flags: readonly string[]): void {
  reply.set(flags.length);
  for (const flag of flags) reply.simple(flag);
}

/** A Redis 7 key specification: a group of keys that a command accesses in the same way. */
interface KeySpecification extends KeySearchSpec {
  readonly flags: readonly string[];
}

/** Returns one specification for all keys, or several if the first key is special, as in COPY. */
function keySpecifications(spec: CommandSpec, keys?: KeyPositions): readonly KeySpecification[] {
  const name = spec.name.toLowerCase();
  const { keySearch } = spec;
  const [flags = [], others = []] = accessFlagsPerKey(
    { name, writes: spec.flags.includes("write") },
    2,
  );
  if (keys === undefined) return keySearch === undefined ? [] : [{ ...keySearch, flags }];
  const search = searchAt(keys);
  if (keySearch !== undefined) {
    const patterns = name === "sort" ? [{ ...keySearch, flags }] : [];
    const further = [keySearch, spec.otherKeySearch ?? []].flat();
    return [
      { ...search, flags },
      ...patterns,
      ...further.map((each) => ({ ...each, flags: others })),
    ];
  }
  // Shard channels are routed like keys.
  if (spec.group === "pubsub") return [{ ...search, flags: ["not_key"] }];
  // How SET and BITFIELD access the key depends on their options. These flags cover every case.
  if (name === "set" || name === "bitfield") {
    return [{ ...search, flags: ["RW", "access", "update", "variable_flags"] }];
  }
  if (flags.join() === others.join()) return [{ ...search, flags }];
  return [
    { ...searchAt({ ...keys, last: keys.first }), flags },
    { ...searchAt({ ...keys, first: keys.first + keys.step }), flags: others },
  ];
}

function searchAt({ first, last, step }: KeyPositions): KeySearchSpec {
  // In a key specification, `lastkey` is relative to the first key, or to the end if it is
  // negative.
  const lastkey = last < 0 ? last : last - first;
  return {
    begin: { type: "index", spec: { index: first } },
    find: { type: "range", spec: { lastkey, keystep: step, limit: 0 } },
  };
}

function describeKeys({ begin, find, flags }: KeySpecification, reply: ReplyWriter): void {
  reply.map(3);
  reply.text("flags");
  replyFlags(reply, flags);
  reply.text("begin_search");
  reply.value(begin);
  reply.text("find_keys");
  reply.value(find);
}

function listedCommands({ table }: RespServer): readonly CommandSpec[] {
  return [...table.all].flatMap(expandCommandAlias);
}

/** Finds a command or subcommand by a name such as GET or OBJECT|ENCODING. */
function findByName({ table }: RespServer, name: Buffer): CommandSpec | undefined {
  const [first = "", second, third] = name.toString("latin1").split("|", 3);
  if (third !== undefined) return undefined;
  const spec = table.find(Buffer.from(first, "latin1"));
  if (spec === undefined) return undefined;
  if (second === undefined)
    return expandCommandAlias(spec)[first.toUpperCase() === spec.alias ? 1 : 0];
  const shape = findSubcommand(spec, Buffer.from(second, "latin1"));
  return shape === undefined || spec.subcommands === undefined
    ? undefined
    : buildSubcommandSpec(spec, shape);
}

function docs(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  return replyToArguments(client, reply, {
    args,
    answer: (out) => writeDocs(client.server, args, out),
  });
}

function* writeDocs(server: RespServer, names: readonly Buffer[], reply: ReplyWriter): Steps<void> {
  const found = yield* mapInSteps(names, (name) => findByName(server, name));
  const specs =
    names.length === 0 ? listedCommands(server) : found.filter((spec) => spec !== undefined);
  reply.map(specs.length);
  yield* forEachInSteps(specs, (spec) => {
    const before = reply.length;
    document(spec, reply);
    return reply.length - before;
  });
}

function document(spec: CommandSpec, reply: ReplyWriter): void {
  const { name, summary, since, group, subcommands: shapes } = spec;
  reply.text(name.toLowerCase());
  reply.map(shapes === undefined ? 3 : 4);
  for (const [key, value] of Object.entries({ summary, since, group })) {
    reply.text(key);
    reply.text(value);
  }
  if (shapes === undefined) return;
  reply.text("subcommands");
  reply.map(shapes.length + 1);
  for (const shape of [...shapes, helpSubcommand])
    document(buildSubcommandSpec(spec, shape), reply);
}

function list(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  let specs = commandsAndSubcommands({ all: listedCommands(client.server) });
  if (args.length > 0) {
    const [filterBy, kind, value] = args.map(String);
    if (args.length !== 3 || filterBy?.toLowerCase() !== "filterby") throw syntaxError();
    specs = specs.filter(listFilter(kind ?? "", value ?? ""));
  }
  reply.value(specs.map(({ name }) => name.toLowerCase()));
}

function listFilter(kind: string, value: string): (spec: CommandSpec) => boolean {
  switch (kind.toLowerCase()) {
    case "module":
      return () => false;
    case "aclcat":
      return (spec) => aclCategoriesOf(spec).includes(value.toLowerCase());
    case "pattern":
      return ({ name }) => globMatches(value.toLowerCase(), name.toLowerCase());
    default:
      throw syntaxError();
  }
}

function getKeys({ server }: RespClient, words: readonly Buffer[], reply: ReplyWriter): void {
  reply.value(keysIn(server, words).keys);
}

function getKeysAndFlags(
  client: RespClient,
  words: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const { spec, keys } = keysIn(client.server, words);
  const name = spec.name.toLowerCase();
  const writes = spec.flags.includes("write");
  // All keys after the first have the same flags.
  const [first = [], others = []] = accessFlagsPerKey(
    { name, writes, ...parseOptionsAffectingKeyAccess(name, words.slice(1)) },
    2,
  );
  const answer = arrayReply([...keys.keys()], (out, at) => {
    out.array(2);
    out.bulk(argumentAt(keys, at));
    replyFlags(out, at === 0 ? first : others);
  });
  return replyToArguments(client, reply, { args: words, answer });
}

/**
 * Returns the command and the keys of a request. Throws if the request is invalid or has no keys.
 */
function keysIn(
  server: RespServer,
  words: readonly Buffer[],
): { readonly spec: CommandSpec; readonly keys: readonly Buffer[] } {
  const spec = requested(server, words);
  if (spec === undefined) throw new ReplyError("ERR Invalid command specified");
  const { arity } = spec;
  if (arity >= 0 ? words.length !== arity : words.length < -arity) {
    throw new ReplyError("ERR Invalid number of arguments specified for command");
  }
  const keys = commandKeys(spec, words.slice(1));
  if (keys.length === 0) throw new ReplyError("ERR The command has no key arguments");
  return { spec, keys };
}

function requested({ table }: RespServer, words: readonly Buffer[]): CommandSpec | undefined {
  const [name, second] = words;
  const spec = name === undefined ? undefined : table.find(name);
  if (spec?.subcommands === undefined || second === undefined) return spec;
  const shape = findSubcommand(spec, second);
  return shape === undefined ? undefined : buildSubcommandSpec(spec, shape);
}
