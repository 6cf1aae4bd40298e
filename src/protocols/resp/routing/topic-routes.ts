/** Routes event commands directly to the shard of their topic. */
import { must } from "../../../base/assert.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import type { OperationDefinition } from "../../../engine/operations/operation.ts";
import { ownedOperationsByCommand } from "../../../engine/operations/table.ts";
import { decodeUnverifiedTopicPartition } from "../../../models/events/groups/delivery-id.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import type { ShardingRuntime } from "../../../sharding/sharding-runtime.ts";
import { isRemoteTopic } from "../../../sharding/topics/routing/topic-location-directory.ts";
import type { CrossShardCoordinator } from "../../../sharding/transactions/coordinator.ts";
import type { CommandSpec, RespClient, ParsedCommand } from "../command.ts";
import { isKeyword } from "../commands/arguments.ts";
import { cancelsUnlessEnded } from "../commands/events.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../../../models/events/run-data/run-types.ts";

/** The fields of the routing context (routing-context.ts) that this file uses. */
interface TopicRoutingContext {
  readonly client: RespClient;
  readonly shards: ShardingRuntime;
  readonly coordinator: CrossShardCoordinator;
  readonly changesTree: boolean;
}

function topicOf({ spec, args }: Omit<ParsedCommand, "name">): string {
  return (spec.changes === "workflow" ? WORKFLOW_TOPIC_PREFIX : "") + String(args[0]);
}

/**
 * Returns the shard of the command's topic, or undefined if the meta shard must route the command.
 */
export function shardOfTopic(
  routingContext: TopicRoutingContext,
  { spec, args }: ParsedCommand,
): number | undefined {
  const { shards, coordinator, client } = routingContext;
  // Workflow commands may have to use the buckets in which release 0.2.0 keeps runs.
  if (coordinator.isOpen || !spec.name.startsWith("EVENT.")) return undefined;
  // In release 0.2.0, only the meta shard has an audit log.
  if (mayBeAudited({ spec, args }) && !shards.links.supports("eventCallsAtHome")) return undefined;
  const row = rowOf(spec);
  // Release 0.2.0 reads events only through the meta shard.
  if (!row || (spec.flags.includes("readonly") && !shards.links.supports("directCalls")))
    return undefined;
  return shards.map.route(row, client.session.namespaceName, String(args[0])).shard;
}

/** The commands that a transaction can contain have an owner. */
function rowOf({ name, changes }: CommandSpec): Pick<OperationDefinition, "owner"> | undefined {
  if (changes === undefined) return ownedOperationsByCommand.get(name);
  return { owner: changes === "delivery" ? changes : "topic" };
}

/**
 * Whether this consumer command runs in the client's process, which follows the topic if it moves.
 */
export function isLocalConsumerCommand(
  { shards }: TopicRoutingContext,
  { spec: { consumes } }: ParsedCommand,
): boolean {
  if (consumes === "poll") return shards.links.shardSupports(META_SHARD, "topicRouting");
  return consumes !== undefined;
}

/** Whether the command may change several events, which is recorded in the audit log. */
function mayBeAudited({ spec: { name }, args }: Omit<ParsedCommand, "name">): boolean {
  if (name === "EVENT.CANCEL") return args.length > 2 && !cancelsUnlessEnded(args);
  return name === "EVENT.RESCHEDULE" && args.length > 4;
}

/** Whether the command changes events and can be part of a transaction. */
export function isEventMutationCommand({ spec }: ParsedCommand): boolean {
  return spec.changes !== undefined;
}

/** Returns the shard on which an event change could run as part of a single operation. */
export function shardOfEventMutation(
  { map, links }: ShardingRuntime,
  { spec, args }: ParsedCommand,
  namespaceId: number | undefined,
): number {
  if (!links.supports("topicRouting")) return META_SHARD;
  return map.route(rowOf(spec), namespaceId, topicOf({ spec, args })).shard;
}

/** Whether an event change can run in a single operation on this shard now. */
export function canMutateEventsLocally(
  { router, session }: RespClient,
  command: ParsedCommand,
): boolean {
  const { spec, args } = command;
  const { topics, links } = must(router?.shards);
  if (spec.changes === "delivery") {
    const ids =
      spec.name === "EVENT.ACK" && !isKeyword(args[1], "RESULT") ? args : args.slice(0, 1);
    topics.noteTransacted(decodeUnverifiedTopicPartition(String(ids[0]))?.topicId);
    return !ids.some((id) => topics.isDeliveryRemote(String(id)));
  }
  if (links.own !== META_SHARD && mayBeAudited(command)) return false;
  const id = tryOrUndefined(() => session.namespace.id);
  if (id === undefined) return true;
  topics.noteTransacted(topics.places.find(id, topicOf(command))?.id);
  return !topics.isAway(topicRef(id, topicOf(command)));
}

/** Whether a command of the open transaction runs as a DeferredEventCommand. */
export function isDeferredToCommit(
  routingContext: TopicRoutingContext,
  command: ParsedCommand,
): boolean {
  const {
    shards: { topics, links },
    coordinator,
    client,
  } = routingContext;
  if (!isEventMutationCommand(command) || !links.shardSupports(META_SHARD, "topicRouting"))
    return false;
  if (!routingContext.changesTree) return true;
  // If the EXEC changes namespaces, do not defer changes to topics on the meta shard: they must
  // stay in order with the namespace changes.
  const id = coordinator.namespaceIdOf(client.session.namespaceName);
  const name = topicOf(command);
  const topic = id === undefined ? undefined : topics.places.find(id, name);
  if (command.spec.changes !== "delivery") return topic !== undefined && isRemoteTopic(topic);
  return true;
}

/**
 * Moves the commands' topics to the meta shard during a rolling upgrade, because the previous
 * software version sends transactional changes there. Returns a promise if a move is needed.
 */
export function moveTopicsToMetaShard(
  { router, session }: RespClient,
  commands: readonly ParsedCommand[],
): Promise<unknown> | undefined {
  if (!commands.some(isEventMutationCommand)) return undefined;
  const shards = must(router?.shards);
  const { places, placer } = shards.topics;
  if (placer === undefined || shards.links.supports("topicRouting")) return undefined;
  const id = tryOrUndefined(() => session.namespace.id);
  const topics = commands.filter(isEventMutationCommand).flatMap(({ spec, args }) => {
    if (spec.changes !== "delivery")
      return id === undefined ? [] : places.find(id, topicOf({ spec, args }));
    return args.map((each) =>
      places.byId(decodeUnverifiedTopicPartition(String(each))?.topicId ?? 0),
    );
  });
  const remoteTopics = topics.flatMap((topic) => (topic && isRemoteTopic(topic) ? topic : []));
  // If a topic cannot be moved, the whole transaction fails later.
  return (
    remoteTopics[0] &&
    Promise.allSettled(remoteTopics.flatMap((topic) => placer.gather(topic) ?? []))
  );
}
