/** Where the frequent commands on events run. */
import { must } from "../../../base/assert.ts";
import { orUndefined } from "../../../base/or-undefined.ts";
import { META } from "../../../cluster/slot-map.ts";
import { claimedOrigin } from "../../../models/events/groups/delivery-id.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import type { Shards } from "../../../sharding/shards.ts";
import { isElsewhere } from "../../../sharding/topics/shared-places.ts";
import type { Coordinator } from "../../../sharding/transactions/coordinator.ts";
import type { RespClient, SentCommand } from "../command.ts";
import { isWord } from "../commands/arguments.ts";

/** See parts.ts. */
interface Parts {
  readonly client: RespClient;
  readonly shards: Shards;
  readonly coordinator: Coordinator;
  readonly changesTree: boolean;
}

const ofTopics = new Set(["EVENT.PUBLISH", "EVENT.CANCEL", "EVENT.RESCHEDULE"]);
const ofDeliveries = new Set(["EVENT.ACK", "EVENT.NACK", "EVENT.POSTPONE"]);

/** The shard of the command's topic. Undefined: the meta shard routes it. */
export function shardOfTopic(parts: Parts, { spec, args }: SentCommand): number | undefined {
  const { shards, coordinator, client } = parts;
  if (coordinator.isOpen) return undefined;
  const ofTopic = (): number => {
    const namespaceId = coordinator.idOf(client.session.namespaceName);
    return namespaceId === undefined ? META : shards.topics.ownerOf(namespaceId, String(args[0]));
  };
  switch (spec.name) {
    case "EVENT.PUBLISH":
    case "EVENT.CANCEL":
    case "EVENT.RESCHEDULE":
      return mayBeAudited({ spec, args }) ? undefined : ofTopic();
    case "EVENT.ACK":
    case "EVENT.NACK":
    case "EVENT.POSTPONE":
    case "EVENT.EXTEND":
    case "EVENT.PROGRESS":
      return shards.topics.ownerOfDelivery(String(args[0]));
    default:
      return undefined;
  }
}

/** A consumer stays in its own process, from where it follows its topic. */
export function consumesHere({ shards }: Parts, { spec: { name } }: SentCommand): boolean {
  if (name === "EVENT.TAKE") return !shards.topics.places.runsEarlierRelease(META);
  return name === "EVENT.SUBSCRIBE" || name === "EVENT.UNSUBSCRIBE";
}

/** A change of more than one event goes into the meta shard's audit log. */
function mayBeAudited({ spec: { name }, args }: Omit<SentCommand, "name">): boolean {
  return args.length > (name === "EVENT.CANCEL" ? 2 : name === "EVENT.RESCHEDULE" ? 4 : Infinity);
}

/** Whether it changes events as a part of a transaction. */
export function changesEvents({ spec: { name } }: SentCommand): boolean {
  return ofTopics.has(name) || ofDeliveries.has(name);
}

/** Where such a command could run as a part of one operation. */
export function shardOfChange(
  topics: Shards["topics"],
  { spec, args }: SentCommand,
  namespaceId: number | undefined,
): number {
  if (topics.places.isUpgrading) return META;
  if (ofDeliveries.has(spec.name)) return topics.ownerOfDelivery(String(args[0]));
  return namespaceId === undefined ? META : topics.ownerOf(namespaceId, String(args[0]));
}

/** Whether it can do that on this shard now. */
export function canChangeHere({ router, session }: RespClient, command: SentCommand): boolean {
  const { spec, args } = command;
  const { topics, links } = must(router?.shards);
  if (ofDeliveries.has(spec.name)) {
    const ids = spec.name === "EVENT.ACK" && !isWord(args[1], "RESULT") ? args : args.slice(0, 1);
    return !ids.some((id) => topics.isDeliveryAway(String(id)));
  }
  if (links.own !== META && mayBeAudited(command)) return false;
  const id = orUndefined(() => session.namespace.id);
  return id === undefined || !topics.isAway(topicRef(id, String(args[0])));
}

/** Whether a command of the open transaction runs as a DeferredCommand. */
export function isDeferred(parts: Parts, command: SentCommand): boolean {
  const {
    shards: { topics },
    coordinator,
    client,
  } = parts;
  if (!changesEvents(command) || topics.places.runsEarlierRelease(META)) return false;
  if (!parts.changesTree) return true;
  // A topic of the meta shard must be changed in order with its namespace.
  const id = coordinator.idOf(client.session.namespaceName);
  const name = String(command.args[0]);
  const topic = id === undefined ? undefined : topics.places.find(id, name);
  if (ofTopics.has(command.spec.name)) return topic !== undefined && isElsewhere(topic);
  return true;
}

/**
 * The earlier release sends the changes of its transactions to the meta shard, so their topics must
 * come there. Returns what to wait for.
 */
export function fetchTopics(
  { router, session }: RespClient,
  commands: readonly SentCommand[],
): Promise<unknown> | undefined {
  if (!commands.some(changesEvents)) return undefined;
  const { places, placer } = must(router?.shards).topics;
  if (placer === undefined || !places.isUpgrading) return undefined;
  const id = orUndefined(() => session.namespace.id);
  const topics = commands.filter(changesEvents).flatMap(({ spec, args }) => {
    if (ofTopics.has(spec.name)) return id === undefined ? [] : places.find(id, String(args[0]));
    return args.map((each) => places.byId(claimedOrigin(String(each))?.topicId ?? 0));
  });
  const away = topics.flatMap((topic) => (topic && isElsewhere(topic) ? topic : []));
  // If a topic cannot come, the transaction fails as a whole.
  return away[0] && Promise.allSettled(away.flatMap((topic) => placer.gather(topic) ?? []));
}
