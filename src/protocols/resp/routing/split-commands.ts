/**
 * Commands whose keys are on several shards. Each is a transaction over them, or a part of the one
 * that is open.
 *
 * Those that treat each key by itself are split. The others, such as RENAME, run as they always do,
 * on copies of their keys; what they have changed then goes back to the owners.
 */
import { keyFromBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { onCopies } from "../../../sharding/keys/on-copies.ts";
import { byOwner, countOver, KeyPlan } from "../../../sharding/keys/several-keys.ts";
import type { SentCommand } from "../command.ts";
import { otherDatabases } from "../database-arguments.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import type { Parts } from "./parts.ts";
import { isWrite, keyNames } from "./places.ts";
import { hasNamespace, replyOf } from "./run-here.ts";
import { OnOtherShard } from "./script-places.ts";

/** Writes the reply, when the transaction is over. */
type Ending = (reply: ReplyWriter) => void;

type Split = (parts: Parts, command: SentCommand) => Promise<Ending>;

const splits: Readonly<Record<string, Split>> = {
  mget,
  mset: (parts, command) => (command.args.length % 2 === 0 ? mset : whole)(parts, command),
  del: counting("delete"),
  unlink: counting("delete"),
  exists: counting("count"),
  touch: counting("count"),
};

export async function runSplit(
  parts: Parts,
  command: SentCommand,
  reply: ReplyWriter,
): Promise<void> {
  const { coordinator, client } = parts;
  if (command.spec.group === "scripting") throw new OnOtherShard("one of its declared keys");
  if (!hasNamespace(client)) return command.spec.handler(client, command.args, reply);
  const plan = new KeyPlan(coordinator);
  plan.addKeys(client.session.namespace.id, keyNames(command), otherDatabases(command));
  plan.isWrite = isWrite(command);
  const split = splits[command.spec.name] ?? whole;
  (await plan.atomically(() => split(parts, command)))(reply);
}

async function mget({ coordinator, client }: Parts, command: SentCommand): Promise<Ending> {
  const namespace = client.session.namespaceName;
  const items = [...keyNames(command).entries()];
  const keyOf = ([, key]: readonly [number, Key]): Key => key;
  const found = await byOwner(coordinator, { items, keyOf, isWrite: false }, (shard, own) => {
    const keys = own.map(keyOf);
    return coordinator.operate({ shard, namespace, keys, isWrite: false }, "get", keys);
  });
  const values = Array.from<Buffer | undefined>({ length: items.length });
  for (const { items: own, result } of found) {
    for (const [at, [place]] of own.entries()) values[place] = result[at];
  }
  return (reply) => {
    reply.array(values.length);
    for (const value of values) reply.bulkOrNull(value);
  };
}

async function mset({ coordinator, client }: Parts, { args }: SentCommand): Promise<Ending> {
  const namespace = client.session.namespaceName;
  const items = Array.from({ length: args.length / 2 }, (_, at) => {
    return [keyFromBytes(args[2 * at] as Buffer), args[2 * at + 1] as Buffer] as const;
  });
  const keyOf = ([key]: readonly [Key, Buffer]): Key => key;
  await byOwner(coordinator, { items, keyOf, isWrite: true }, (shard, pairs) => {
    const use = { shard, namespace, keys: pairs.map(keyOf), isWrite: true };
    return coordinator.operate(use, "set", pairs);
  });
  return (reply) => reply.ok();
}

function counting(name: "delete" | "count"): Split {
  return async ({ coordinator, client }, command) => {
    const keys = { namespace: client.session.namespaceName, keys: keyNames(command) };
    const count = await countOver(coordinator, name, keys);
    return (reply) => reply.integer(count);
  };
}

async function whole(parts: Parts, command: SentCommand): Promise<Ending> {
  const { coordinator, client, forwarder } = parts;
  const used = { names: keyNames(command), databases: otherDatabases(command) };
  // Its sessions on other shards may be left in the other database.
  if (used.databases.length > 0) forwarder.context++;
  const bytes = await onCopies(coordinator, used, () => {
    return replyOf(client, (reply) => command.spec.handler(client, command.args, reply)) as Buffer;
  });
  return (reply) => reply.raw(bytes);
}
