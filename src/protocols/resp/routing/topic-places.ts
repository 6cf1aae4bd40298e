/** Where the frequent commands on events run, outside of transactions. */
import { META } from "../../../cluster/slot-map.ts";
import type { SentCommand } from "../command.ts";
import type { Parts } from "./parts.ts";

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
      return ofTopic();
    // Only for a single id: larger changes go into the meta shard's audit log.
    case "EVENT.CANCEL":
      return args.length === 2 ? ofTopic() : undefined;
    case "EVENT.RESCHEDULE":
      return args.length === 4 ? ofTopic() : undefined;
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
