/**
 * Runs commands whose keys are on several shards, in a new cross-shard transaction or in the open
 * transaction.
 *
 * Commands that treat each key independently are split by shard. Other commands, such as RENAME,
 * run their normal handler on rows fetched from the owning shards; see cross-shard-key-runner.ts.
 */
import { keyFromBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import {
  runPerShard,
  deleteOrCountAcrossShards,
  LockPlan,
} from "../../../sharding/keys/several-keys.ts";
import { runInCrossShardTransaction } from "../../../sharding/keys/cross-shard-key-runner.ts";
import type { ParsedCommand } from "../command.ts";
import { extraDatabasesUsedByCommand } from "../database-arguments.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { parseScriptCall } from "../scripts/evaluation.ts";
import type { RoutingContext } from "./routing-context.ts";
import { isWriteCommand, commandKeyNames } from "./command-routes.ts";
import { clientNamespaceExists, captureReply } from "./run-locally.ts";
import { runCrossShardScript } from "./cross-shard-script.ts";

/** A function that writes the reply after the transaction has ended. */
type DeferredReplyWriter = (reply: ReplyWriter) => void;

type Split = (
  routingContext: RoutingContext,
  command: ParsedCommand,
) => Promise<DeferredReplyWriter>;

const splits: Readonly<Record<string, Split>> = {
  mget,
  mset,
  del: counting("delete"),
  unlink: counting("delete"),
  exists: counting("count"),
  touch: counting("count"),
};

export async function runCrossShardCommand(
  routingContext: RoutingContext,
  command: ParsedCommand,
  reply: ReplyWriter,
): Promise<void> {
  const { coordinator, client, found } = routingContext;
  const { spec, args } = command;
  if (spec.group === "scripting") {
    return reply.raw(
      await runCrossShardScript(routingContext, parseScriptCall(client, spec.name, args)),
    );
  }
  const handle = (writer: ReplyWriter) => spec.handler(client, args, writer);
  const willFail =
    !clientNamespaceExists(client) || (spec.name === "mset" && args.length % 2 !== 0);
  if (willFail) return handle(reply);
  const split = splits[spec.name];
  const plan = () => lockPlanOfCommand(routingContext, command);
  if (split !== undefined)
    return (await plan().atomically(() => split(routingContext, command)))(reply);
  const bytes = await runInCrossShardTransaction(coordinator, { plan, found }, (work) => {
    return work.complete(commandKeyNames(command), () => captureReply(client, handle) as Buffer);
  });
  return reply.raw(bytes);
}

export function lockPlanOfCommand(
  { coordinator, client }: RoutingContext,
  command: ParsedCommand,
): LockPlan {
  const plan = new LockPlan(coordinator);
  plan.isWrite = isWriteCommand(command);
  return plan.addKeys(
    client.session.namespace.id,
    commandKeyNames(command),
    extraDatabasesUsedByCommand(command),
  );
}

async function mget(
  { coordinator, client }: RoutingContext,
  command: ParsedCommand,
): Promise<DeferredReplyWriter> {
  const namespace = client.session.namespaceName;
  const items = [...commandKeyNames(command).entries()];
  const keyOf = ([, key]: readonly [number, Key]): Key => key;
  const found = await runPerShard(coordinator, { items, keyOf, isWrite: false }, (shard, own) => {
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

async function mset(
  { coordinator, client }: RoutingContext,
  { args }: ParsedCommand,
): Promise<DeferredReplyWriter> {
  const namespace = client.session.namespaceName;
  const items = Array.from({ length: args.length / 2 }, (_, at) => {
    return [keyFromBytes(args[2 * at] as Buffer), args[2 * at + 1] as Buffer] as const;
  });
  const keyOf = ([key]: readonly [Key, Buffer]): Key => key;
  await runPerShard(coordinator, { items, keyOf, isWrite: true }, (shard, pairs) => {
    const use = { shard, namespace, keys: pairs.map(keyOf), isWrite: true };
    return coordinator.operate(use, "set", pairs);
  });
  return (reply) => reply.ok();
}

function counting(name: "delete" | "count"): Split {
  return async ({ coordinator, client }, command) => {
    const keys = { namespace: client.session.namespaceName, keys: commandKeyNames(command) };
    const count = await deleteOrCountAcrossShards(coordinator, name, keys);
    return (reply) => reply.integer(count);
  };
}
