/**
 * Lists the commands that a user may run on at least some keys, by running the real permission
 * check with example arguments.
 */
import { samplePermittedKeysAndChannels } from "../../engine/auth/example-names.ts";
import type { Account } from "../../engine/auth/user-store.ts";
import { findAccountCommandDenial } from "./access.ts";
import type { CommandSpec } from "./command.ts";
import { resolveSubcommand } from "./subcommands.ts";

/** Returns the allowed commands in lower case. Subcommands have the form "acl|setuser". */
export function allowedCommands(
  account: Account,
  namespace: string,
  specs: Iterable<CommandSpec>,
): readonly string[] {
  const names = samplePermittedKeysAndChannels(account.access).map((name) =>
    Buffer.from(name, "latin1"),
  );
  const session = { namespaceName: namespace, namespacesBelow: () => [] };
  // An example that stands for a delivery id means a delivery in the topic of that name.
  const events = { topicOfDelivery: (topic: string) => ({ topic, namespace }) };
  return [...specs].flatMap((given) => {
    const spec = withPlainKeys(given);
    return subcommandPrefixes(spec).flatMap((second) => {
      const { name, arity } = resolveSubcommand(spec, second);
      const isAllowed = names.some((example) => {
        const word = exampleArgument(spec, example, namespace);
        const length = Math.abs(arity) - 1 - second.length;
        const args = [...second, ...Array.from({ length }, () => word)];
        return findAccountCommandDenial(account, { spec, args, session, events }) === undefined;
      });
      return isAllowed ? [name.toLowerCase()] : [];
    });
  });
}

function exampleArgument({ group, name }: CommandSpec, example: Buffer, namespace: string): Buffer {
  if (group === "namespace") return Buffer.from(namespace);
  return name === "EVENT.BATCH" ? Buffer.from(JSON.stringify({ topic: String(example) })) : example;
}

/** Returns the possible leading arguments of a command: one list for each subcommand. */
function subcommandPrefixes({ subcommands, arity }: CommandSpec): readonly (readonly Buffer[])[] {
  if (subcommands === undefined) return [[]];
  const words = [...subcommands.map(({ name }) => name), "help"].map((word) => [Buffer.from(word)]);
  return arity === -1 ? [[], ...words] : words;
}

/**
 * Replaces the command's key and range finders with fixed positions, because they cannot parse
 * example arguments.
 */
function withPlainKeys({ findKeys, findRange, ...spec }: CommandSpec): CommandSpec {
  if (findKeys === undefined && findRange === undefined) return spec;
  // Use two sample keys if the command also has a fixed key. That key is a destination, which needs
  // different permissions than the sources.
  return { ...spec, keys: { first: 1, last: spec.keys && findKeys ? 2 : 1, step: 1 } };
}
