/** A transaction changes events only on the meta shard, so their topics must come there first. */
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import type { RespClient, SentCommand } from "../command.ts";
import { selectedNamespace } from "../database-arguments.ts";

const ofTopic: ReadonlySet<string> = new Set(["EVENT.PUBLISH", "EVENT.CANCEL", "EVENT.RESCHEDULE"]);
const ofDelivery: ReadonlySet<string> = new Set(["EVENT.ACK", "EVENT.NACK", "EVENT.POSTPONE"]);

/** What to wait for before these commands of a transaction run. */
export function claimTopics(
  { server, session }: RespClient,
  commands: readonly SentCommand[],
): Promise<unknown> | undefined {
  const topics = server.engine.shards?.topics;
  if (topics === undefined || !commands.some(({ spec }) => spec.group === "event"))
    return undefined;
  const idOf = (name: string): number | undefined => {
    try {
      return session.findNamespace(name).id;
    } catch {
      // The command says so.
      return undefined;
    }
  };
  let namespace = session.namespaceName;
  const claims = commands.flatMap((command) => {
    const { spec, args } = command;
    const selected = selectedNamespace(command, namespace);
    if (selected !== undefined && idOf(selected) !== undefined) namespace = selected;
    const namespaceId = idOf(namespace);
    if (ofDelivery.has(spec.name)) {
      return args.flatMap((id) => topics.claim({ deliveryId: id.toString("latin1") }) ?? []);
    }
    if (!ofTopic.has(spec.name) || namespaceId === undefined) return [];
    return topics.claim({ topic: topicRef(namespaceId, String(args[0])) }) ?? [];
  });
  // If a topic cannot come, the transaction fails as a whole.
  return claims.length === 0 ? undefined : Promise.allSettled(claims);
}
