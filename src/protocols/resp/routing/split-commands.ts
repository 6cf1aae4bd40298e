/**
 * Runs commands whose keys are on several shards, in a new cross-shard transaction or in the open
 * transaction.
 *
 * Commands that treat each key independently are split by shard. Other commands, such as RENAME,
 * run their normal handler on rows fetched from the owning shards; see cross-shard-key-runner.ts.
 */
import { must } from "../../../base/assert.ts";
import { isCronosError } from "../../../base/errors.ts";
import { keyFromBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { mapInSteps } from "../../../base/steps.ts";
import {
  runPerShard,
  deleteOrCountAcrossShards,
  LockPlan,
  repeatAfterNamespaceChange,
} from "../../../sharding/keys/several-keys.ts";
import { runInCrossShardTransaction } from "../../../sharding/keys/cross-shard-key-runner.ts";
import type { CrossShardKeyRunner } from "../../../sharding/keys/cross-shard-key-runner.ts";
import { renameLargeKey } from "../../../sharding/keys/rename-large-key.ts";
import type { ShardKeyUsage } from "../../../sharding/transactions/coordinator.ts";
import type { ParsedCommand } from "../command.ts";
import { extraDatabasesUsedByCommand } from "../database-arguments.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { parseScriptCall } from "../scripts/evaluation.ts";
import { bulksReply, withKeyStepRunner } from "../sliced-commands.ts";
import type { RoutingContext } from "./routing-context.ts";
import { isWriteCommand, keyArguments } from "./command-routes.ts";
import { clientNamespaceExists, captureReply, replyWriterFor } from "./run-locally.ts";
import { runCrossShardScript } from "./cross-shard-script.ts";

/** A function that writes the reply after the transaction has ended. */
type DeferredReplyWriter = (reply: ReplyWriter) => void | Promise<void>;

type Split = (
  routingContext: RoutingContext,
  keys: readonly Key[],
  args: readonly Buffer[],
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
  const keys = await coordinator.inSlices(mapInSteps(keyArguments(command), keyFromBytes));
  const plan = () => lockPlanOfCommand(routingContext, command, keys);
  if (split !== undefined) {
    const attempt = async () => (await plan()).atomically(() => split(routingContext, keys, args));
    return (await repeatAfterNamespaceChange(coordinator, attempt))(reply);
  }
  const inTransaction = <T>(run: (work: CrossShardKeyRunner) => Promise<T>) =>
    runInCrossShardTransaction(coordinator, { plan, found }, run);
  const onlyIfAbsent = spec.name === "renamenx";
  const isPlainRename = (onlyIfAbsent || spec.name === "rename") && !coordinator.isOpen;
  try {
    const bytes = await inTransaction((work) => {
      work.countsMoves = isPlainRename;
      return work.complete(keys, (runSteps) =>
        withKeyStepRunner(client, runSteps, () => captureReply(client, handle)),
      );
    });
    return reply.raw(bytes);
  } catch (error) {
    if (!isPlainRename || !isCronosError(error, "TOO_LARGE") || !coordinator.canSendAhead)
      throw error;
  }
  const request = { from: must(keys[0]), to: must(keys[1]), onlyIfAbsent };
  const isRenamed = await inTransaction((work) => renameLargeKey(coordinator, work, request));
  return onlyIfAbsent ? reply.integer(isRenamed ? 1 : 0) : reply.ok();
}

export function lockPlanOfCommand(
  { coordinator, client }: RoutingContext,
  command: ParsedCommand,
  keys: readonly Key[],
): LockPlan | Promise<LockPlan> {
  const plan = new LockPlan(coordinator);
  plan.isWrite = isWriteCommand(command);
  const databases = extraDatabasesUsedByCommand(command);
  return coordinator.inSlices(plan.addKeysInSteps(client.session.namespace.id, keys, databases));
}

/** Groups the positions of a command's keys by shard. See runPerShard(). */
function runOnPositions<Result>(
  { coordinator, client }: RoutingContext,
  { keys, isWrite }: { readonly keys: readonly Key[]; readonly isWrite: boolean },
  part: (use: ShardKeyUsage & { keys: Key[] }, positions: number[]) => Promise<Result>,
) {
  const namespace = client.session.namespaceName;
  const keyOf = (at: number): Key => keys[at] as Key;
  const items = { items: keys.map((_, at) => at), keyOf, isWrite, pausing: coordinator };
  return runPerShard(coordinator, items, (shard, positions) =>
    part({ shard, namespace, keys: positions.map(keyOf), isWrite }, positions),
  );
}

async function mget(
  routingContext: RoutingContext,
  keys: readonly Key[],
): Promise<DeferredReplyWriter> {
  const { coordinator, client } = routingContext;
  const values: (Buffer | undefined)[] = keys.map(() => undefined);
  await runOnPositions(routingContext, { keys, isWrite: false }, async (use, positions) => {
    const found = await coordinator.operate(use, "get", use.keys);
    for (const [at, position] of positions.entries()) values[position] = found[at];
  });
  return async (reply) => {
    // The connection may send what `reply` contains at any pause, so it gets only the whole reply.
    const whole = replyWriterFor(client);
    const steps = bulksReply(values)(whole);
    if (steps !== undefined) await coordinator.inSlices(steps);
    reply.raw(must(whole.take()));
  };
}

async function mset(
  routingContext: RoutingContext,
  keys: readonly Key[],
  args: readonly Buffer[],
): Promise<DeferredReplyWriter> {
  const pairAt = (at: number) => [keys[at] as Key, args[2 * at + 1] as Buffer] as const;
  await runOnPositions(routingContext, { keys, isWrite: true }, (use, positions) =>
    routingContext.coordinator.operate(use, "set", positions.map(pairAt)),
  );
  return (reply) => reply.ok();
}

function counting(name: "delete" | "count"): Split {
  return async ({ coordinator, client }, keys) => {
    const counted = { namespace: client.session.namespaceName, keys, pausing: coordinator };
    const count = await deleteOrCountAcrossShards(coordinator, name, counted);
    return (reply) => reply.integer(count);
  };
}
